/**
 * Tells the mesh (the network between agents) which peers to connect to. The list comes from this host's own
 * state, or from a peer whose state is newer.
 *
 * A host that was down may have an outdated list. The current leader may have joined or received a new member
 * ID in the meantime, so this host would refuse its connection or drop its messages. It could never catch up,
 * because only the leader sends entries. A host that knows no leader, or whose Raft replica has damaged
 * storage, therefore asks the members that it knows for their list of nodes. Every answer is correct, if
 * perhaps not the latest, because applied entries are committed. The answer with the highest index is used
 * until this host's own state has reached that index.
 *
 * A list that does not contain this host must never be used. An answer changes only the connections. Who
 * votes and what is committed is decided by the Raft log alone.
 */

import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import { cluster_key, meta_key } from '../../../config/keys.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Node } from '../../../config/model.ts';
import { listensAt, secondaryAddress } from '../../../config/nodes/node-addresses.ts';
import type { ReplicaStatus } from '../../../consensus/api.ts';
import type { Configuration } from '../../../consensus/types.ts';
import type { MeshPeer } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { timeoutFactor } from '../lease/timeout-factor.ts';

export interface PeerDirectoryDeps {
  readonly env: Pick<Env, 'after' | 'log'>;
  readonly mesh: Pick<Mesh, 'call' | 'handle' | 'setPeers' | 'setTopology' | 'isUp' | 'peer_id'>;
  readonly state: Pick<StateView, 'index' | 'list' | 'get'>;
  /** The peers from `member.json`. They are used as long as the state is older than this host's join. */
  readonly remembered: readonly MeshPeer[];
  /** The multiaddrs on which this agent listens. Without them it uses no secondary network. */
  readonly listen?: readonly string[];
  /** This host's member ID in `member.json`. */
  readonly member: number;
  status(): Pick<ReplicaStatus, 'id' | 'faulty' | 'leader'>;
  /** Is called with this node's member ID according to a peer whose state is newer. */
  ownNumber(member: number): void;
}

export type PeerAddresses = Pick<MeshPeer, 'peer_id' | 'addresses'>;

export interface PeerDirectory {
  peers(): readonly MeshPeer[];
  /** For a limited time, also dials these peers at these addresses, which the state does not have yet. */
  tryAddresses(moved: readonly PeerAddresses[]): void;
  /**
   * Disconnects from all other members for this long and returns null. If that could cost the cluster its
   * quorum, it returns the reason instead.
   */
  disconnect(duration_ms: number): string | null;
  /** Call it when the nodes have changed. */
  wake(): void;
  /** Call it when the cluster's settings, such as the feature level, may have changed. */
  clusterChanged(): void;
  setConfiguration(configuration: Configuration): void;
  stop(): void;
}

/** The interval between two requests for the peer list, and the timeout of each. */
const ask_every_ms = 1_000;
/**
 * Peers are asked only after this many consecutive polls without a leader, because most elections end sooner.
 */
const polls_without_leader = 2;

/** While some peer is connected, only one in this many requests may open a new connection. */
const questions_per_dial = 30;

/**
 * How long `tryAddresses` stays in effect. It is long enough for an election, and for every host to apply the
 * new addresses.
 */
const try_addresses_ms = 600_000;

const asked = z.object({ index: z.number().int().nonnegative() });
const answered = z.object({
  index: z.number().int().nonnegative(),
  /** Null if the caller's state is at least as new. */
  peers: z
    .array(
      z.object({
        member: z.number().int().positive(),
        peer_id: z.string().min(1),
        addresses: z.array(z.string()),
        secondary_address: z.exactOptional(z.string()),
      }),
    )
    .nullable(),
});

type Answer = z.infer<typeof answered>;

export function createPeerDirectory(deps: PeerDirectoryDeps): PeerDirectory {
  const { env, mesh, state } = deps;
  let reported: { readonly index: number; readonly peers: readonly MeshPeer[] } = { index: 0, peers: [] };
  let voters: readonly number[] = [];
  let questions = 0;
  let dials = 0;
  let without_leader = 0;
  /** This is non-null while the node is deliberately disconnected. */
  let cancelReconnect: (() => void) | null = null;
  const tried = new Map<string, readonly string[]>();
  let cancelTried: () => void = () => undefined;

  /**
   * Caches one peer object for each version of a node, so that two lists can be compared quickly by identity.
   */
  const peer_of = new WeakMap<Node, MeshPeer>();
  const peerOf = (node: Node): MeshPeer => {
    const known = peer_of.get(node);
    if (known !== undefined) return known;
    const { member, peer_id, addresses } = node;
    const secondary_address = secondaryAddress(node);
    const peer = { member, peer_id, addresses, ...(secondary_address && { secondary_address }) };
    peer_of.set(node, peer);
    return peer;
  };

  const own = (): readonly MeshPeer[] => state.list('nodes').map(peerOf);

  function peers(): readonly MeshPeer[] {
    if (reported.index > state.index) return reported.peers;
    const known = own();
    // While the Raft log is being replayed, use the remembered peers. Otherwise the connections to all nodes
    // that joined after the current entry would be closed.
    const is_early = (state.get('meta', meta_key)?.next_member ?? Number.POSITIVE_INFINITY) <= deps.member;
    return known.length === 0 || (is_early && deps.remembered.length > 0) ? deps.remembered : known;
  }

  /**
   * Adds the addresses from `tryAddresses`. A wrong address is harmless, because the handshake authenticates
   * the peer.
   */
  function withTried(peer: MeshPeer): MeshPeer {
    const addresses = tried.get(peer.peer_id);
    if (addresses?.join() === peer.addresses.join()) tried.delete(peer.peer_id);
    return addresses ? { ...peer, addresses: [...new Set([...addresses, ...peer.addresses])] } : peer;
  }

  /**
   * If `--listen` keeps this agent off the secondary network, it does not dial peers on that network either.
   */
  function allowedPeers(): readonly MeshPeer[] {
    const all = peers();
    if (all.every(({ secondary_address }) => secondary_address === undefined)) return all;
    const address = all.find(({ peer_id }) => peer_id === mesh.peer_id)?.secondary_address;
    if (address !== undefined && listensAt(deps.listen ?? [], address)) return all;
    return all.map(({ secondary_address: _, ...peer }) => peer);
  }

  function setPeers(): void {
    if (cancelReconnect) mesh.setPeers(peers().filter(({ peer_id }) => peer_id === mesh.peer_id));
    else mesh.setPeers(tried.size === 0 ? allowedPeers() : allowedPeers().map(withTried));
  }

  function disconnect(duration_ms: number): string | null {
    const { id, leader } = deps.status();
    if (leader === id) return 'it is the leader';
    if (task.signal.aborted || cancelReconnect || voters.some((voter) => voter !== id && !mesh.isUp(voter)))
      return 'it is not connected to every voter';
    cancelReconnect = env.after(duration_ms, () => {
      cancelReconnect = null;
      setPeers();
    });
    setPeers();
    return null;
  }

  mesh.handle('member.peers', (_from, params) => {
    const { index } = asked.parse(params);
    const answer: Answer = {
      index: state.index,
      peers: state.index > index ? own().map((peer) => ({ ...peer, addresses: [...peer.addresses] })) : null,
    };
    return Promise.resolve(answer);
  });

  function take({ index, peers: theirs }: Answer): void {
    if (task.signal.aborted || theirs === null || index <= Math.max(reported.index, state.index)) return;
    const self = theirs.find((peer) => peer.peer_id === mesh.peer_id);
    if (self === undefined) return;
    reported = { index, peers: theirs };
    setPeers();
    deps.ownNumber(self.member);
  }

  /**
   * A host without any state has just joined. Until it learns the feature level from the leader, it assumes a
   * sparse mesh, in which a node keeps connections to only some others, so that it does not dial every node
   * first.
   */
  function setTopology(): void {
    const level = state.get('cluster', cluster_key)?.feature_level;
    const is_sparse = level === undefined || levelHas(level, 'a sparse mesh');
    mesh.setTopology(
      is_sparse ? { kind: 'sparse', voters, timeout_factor: timeoutFactor(state) } : { kind: 'full' },
    );
  }

  function nextToAsk(): MeshPeer | undefined {
    const all = peers();
    // Each host starts with the peer after itself in the list, so that they do not all dial the same peer.
    const at = all.findIndex((peer) => peer.peer_id === mesh.peer_id);
    const others = [...all.slice(at + 1), ...all.slice(0, Math.max(0, at))];
    const connected = others.filter(({ member }) => mesh.isUp(member));
    const rest = others.filter(({ member }) => !mesh.isUp(member));
    const turn = questions++;
    const may_dial = connected.length === 0 || questions % questions_per_dial === 0;
    return may_dial && rest.length > 0 ? rest[dials++ % rest.length] : connected[turn % connected.length];
  }

  async function ask(): Promise<void> {
    const peer = nextToAsk();
    if (peer === undefined) return;
    const params = { index: Math.max(reported.index, state.index) };
    take(answered.parse(await mesh.call(peer.member, 'member.peers', params, { timeout_ms: ask_every_ms })));
  }

  async function tick(): Promise<void> {
    // A peer that does not answer must not delay the question to the next one.
    task.wake(ask_every_ms);
    const { id, faulty, leader } = deps.status();
    without_leader = leader === 0 ? without_leader + 1 : 0;
    if (without_leader < polls_without_leader && !faulty.some((of) => of.id === id)) return;
    await ask();
  }
  const task = startTask(env, 'peer-list', {
    first_ms: ask_every_ms,
    on_failure: ['debug', 'cannot fetch the peer list'],
    no_problem: 'It asks only while there is no leader or this replica is damaged.',
    run: tick,
  });
  setTopology();
  setPeers();

  return {
    peers,
    disconnect,
    wake: setPeers,
    tryAddresses(moved) {
      for (const { peer_id, addresses } of moved) tried.set(peer_id, addresses);
      setPeers();
      cancelTried();
      cancelTried = env.after(try_addresses_ms, () => {
        tried.clear();
        setPeers();
      });
    },
    clusterChanged: setTopology,
    setConfiguration(configuration) {
      voters = [...configuration.voters, ...configuration.voters_outgoing];
      setTopology();
    },
    stop() {
      task.stop();
      cancelReconnect?.();
      cancelTried();
    },
  };
}
