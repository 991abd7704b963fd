/**
 * Lets a host whose Raft replica is faulty (has damaged storage) rejoin. The cluster gives its node a new
 * member ID, and the host starts over under that ID with an empty Raft log. The node, its supervisor process,
 * lease, guests, journal of job steps and state image are kept. The image is safe to keep, because it only
 * ever contains committed entries.
 *
 * A node's two IDs never count at the same time: the old replica has not counted since it became faulty, and
 * its log is deleted before the new replica starts. The new ID is first written to `member.json`, together
 * with the flag `begin_anew`. After a crash before that write, the old replica asks again. After a crash at
 * any later point, the next start empties the log again, before any message is sent under the new ID.
 *
 * A host must never take an ID that the Raft log has not given to its node, or that is not higher than its
 * current ID.
 */
import type { StateView } from '../../../config/api.ts';
import type { ReplicaStatus } from '../../../consensus/api.ts';
import { bootstrapLog } from '../../../consensus/index.ts';
import type { MeshPeer } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { Host } from '../../base/host/host.ts';
import type { DataDirectory } from '../../base/store/data-directory.ts';
import { type MemberFile, writeMemberFile } from './member-file.ts';

/**
 * Empties the Raft log if a rejoin is pending. Call it before the replica is opened. Resolves with the
 * content of `member.json` to continue with.
 */
export async function finishRejoin(
  host: Pick<Host, 'wipeLog' | 'openLogDisk' | 'membership'>,
  file: MemberFile,
): Promise<MemberFile> {
  if (file.begin_anew !== true) return file;
  await host.wipeLog();
  await bootstrapLog(await host.openLogDisk());
  const { begin_anew: _, ...begun } = file;
  await writeMemberFile(host.membership, begun);
  return begun;
}

export interface OwnNumberDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'fatal'>;
  readonly host: Pick<Host, 'membership' | 'peer_id'>;
  readonly replica: { status(): Pick<ReplicaStatus, 'leader' | 'applied' | 'commit'> };
  readonly state: Pick<StateView, 'get'>;
  readonly file: MemberFile;
  readonly data_directory?: Pick<DataDirectory, 'unlessFailed'>;
  peers(): readonly MeshPeer[];
  /** Is called when new peers have been written to `member.json`. */
  peersSaved?(): void;
  /** Restarts the agent, which then rejoins with an empty Raft log. */
  restart(reason: string): void;
}

export interface OwnNumber {
  /** Call it when the nodes have changed. */
  wake(): void;
  /** Reports this node's member ID according to a peer whose state is newer. */
  take(member: number): void;
  /** Resolves when all writes to `member.json` have finished. */
  stop(): Promise<void>;
}

/** The interval between checks of whether the peers in `member.json` are up to date. */
const poll_every_ms = 1_000;
/**
 * Each peer lengthens the delay by this much. A long list is thus written less often, although it changes
 * with every host that joins.
 */
const poll_for_each_peer_ms = 100;

/**
 * The only writer of `member.json` while the member runs.
 *
 * It keeps the file's peers equal to those in the configuration. A member that has lost its Raft log and
 * state image knows its peers only from this file, and accepts no connection from peers that it does not
 * know.
 *
 * It also detects that this node has been given a new member ID, either from the Raft log or from a peer
 * (peer-directory.ts). The second source is needed because the other members switch to the new ID as soon as
 * they apply it, after which the old replica receives nothing more.
 */
export function watchOwnNumber(deps: OwnNumberDeps): OwnNumber {
  const { env, replica, state, file } = deps;
  let peers_changed = true;
  let saved = JSON.stringify(file.peers);
  const writes = createQueue();

  function write(next: MemberFile, then: () => void = () => undefined): void {
    const save = (): Promise<void> => writeMemberFile(deps.host.membership, next);
    // The next agent saves the peers again, but a new member ID must be on disk before the restart.
    const directory = next.begin_anew ? undefined : deps.data_directory;
    void writes.take(() =>
      (directory?.unlessFailed(save) ?? save()).then(then, (error: Error) =>
        env.fatal(`cannot write member.json: ${error.message}`, error),
      ),
    );
  }

  const peersNow = (own: number) =>
    deps.peers().map((peer) => ({
      member: peer.peer_id === deps.host.peer_id ? own : peer.member,
      peer_id: peer.peer_id,
      addresses: [...peer.addresses],
      ...(peer.secondary_address && { secondary_address: peer.secondary_address }),
    }));

  /**
   * Saves the peers only if the state is current. While the Raft log is being replayed, the list of nodes is
   * outdated.
   */
  function savePeers(): void {
    const { leader, applied, commit } = replica.status();
    if (!peers_changed || leader === 0 || applied < commit) return;
    peers_changed = false;
    const peers = peersNow(file.member);
    const text = JSON.stringify(peers);
    if (text === saved) return;
    saved = text;
    write({ ...file, peers }, deps.peersSaved);
  }

  function take(member: number): void {
    if (task.signal.aborted || member <= file.member) return;
    task.stop();
    env.log('warn', 'this host rejoins with an empty Raft log', { member, was: file.member });
    write({ ...file, member, peers: peersNow(member), begin_anew: true }, () =>
      deps.restart(`the member ID changed from ${file.member} to ${member}`),
    );
  }

  /** Polls only while a change is waiting to be saved. */
  const task = startTask(env, 'member-file', {
    every_ms: () => (peers_changed ? poll_every_ms : null),
    run: savePeers,
  });

  return {
    take,
    wake() {
      const delay_ms = Math.max(poll_every_ms, poll_for_each_peer_ms * deps.peers().length);
      if (!peers_changed) task.wake(delay_ms);
      peers_changed = true;
      take(state.get('nodes', file.node_uuid)?.member ?? 0);
    },
    stop() {
      task.stop();
      return writes.settled();
    },
  };
}
