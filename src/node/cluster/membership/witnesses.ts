/**
 * Detects a voter that has lost Raft entries, for example through a restore from a backup. Voters remember
 * how far each of the others has applied the Raft log, and in this file they are called each other's
 * "witnesses". An applied entry is on the member's own disk, so a member whose log ends before such an index
 * has lost entries. Raft alone would not reveal this to a new leader, or to the followers of a restored
 * leader (docs/internals/consensus.md).
 *
 * After a start, a member asks each witness before it exchanges Raft messages with it. A voter with an old
 * log thus cannot vote for, or be elected by, a voter that knows of the loss.
 */
import * as z from 'zod';
import type { ReplicaApi, Transport } from '../../../consensus/index.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { Records } from '../../base/host/host.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { type MemberFile, witness_file } from './member-file.ts';

type Membership = Pick<MemberFile, 'cluster_uuid' | 'generation' | 'member'>;

export interface WitnessDeps {
  readonly env: Pick<Env, 'after' | 'log'>;
  readonly mesh: Pick<Mesh, 'call' | 'handle' | 'isUp' | 'onPeer' | 'raft'>;
  readonly records: Records;
  readonly file: Membership;
  /** The last Raft index in this member's data directory when the agent started. */
  readonly start_index: number;
  /** An ID that differs for each start of this host's agent. */
  readonly life: string;
  /** Returns false once this member applies entries that are not on its disk. */
  isPersisting?(): boolean;
  onLoss(proof: string): void;
}

const tell_every_ms = 5_000;
const save_every_ms = 10_000;
/** Raft messages are held back at most this long while a witness is being asked. */
const ask_timeout_ms = 2_000;
/** The limit of held Raft messages per peer. Further messages are dropped, which Raft tolerates. */
const max_held_frames = 64;
/**
 * The limit of remembered members, beyond which the oldest is forgotten. A cluster has at most seven voters
 * at a time.
 */
const max_members = 64;
/** If the cluster has only one voter, that voter uses this many learners as its witnesses. */
const learner_witnesses = 2;

const index = z.number().int().nonnegative();
const statement = z.object({ member: index, life: z.string(), index });
const stored = z.object({
  cluster_uuid: z.string(),
  generation: z.number(),
  statements: z.array(statement),
});

/**
 * A member's report that it has applied the Raft log up to `index`. `life` identifies the run of its agent.
 */
type Statement = z.infer<typeof statement>;

/**
 * Reads the applied indexes that other members have reported. An unreadable file is not an error, because
 * this host then merely knows less.
 */
export async function readWitnessed(records: Records, file: Membership): Promise<readonly Statement[]> {
  const { data } = stored.safeParse(await records.read(witness_file).catch(() => null));
  // Reports from another generation of the cluster are invalid. A forced recovery starts a new generation,
  // and members that rejoin it keep their IDs but start with empty Raft logs.
  const is_valid = data?.cluster_uuid === file.cluster_uuid && data.generation === file.generation;
  return is_valid ? data.statements : [];
}

export class Witnesses {
  /**
   * Wraps the mesh's Raft transport, and holds back the messages to and from a witness until that witness has
   * been asked.
   */
  readonly transport: Transport;
  readonly #deps: WitnessDeps;
  readonly #witnessed: Map<number, Statement>;
  /** The peers that have been asked, whether or not they answered. */
  readonly #asked = new Set<number>();
  /** The peers that have answered, each with the applied index that this member last reported to it. */
  readonly #reported = new Map<number, number>();
  /**
   * The peers with a call in progress, each with the Raft messages that are held back until the call ends.
   */
  readonly #calls = new Map<number, (() => void)[]>();
  #replica: Pick<ReplicaApi, 'status'> | null = null;
  #witnesses: readonly number[] = [];
  readonly #telling: Task;
  readonly #saving: Task;
  readonly #writes = createQueue();

  constructor(deps: WitnessDeps, witnessed: readonly Statement[]) {
    this.#deps = deps;
    this.#telling = startTask(deps.env, null, { run: () => this.#tell() });
    this.#saving = startTask(deps.env, null, { run: () => this.#save() });
    this.#witnessed = new Map(witnessed.map((one) => [one.member, one]));
    const { raft } = deps.mesh;
    this.transport = {
      send: (to, bytes) => this.#pass(to, this.#witnesses.includes(to), () => raft.send(to, bytes)),
      onMessage: (handler) =>
        raft.onMessage((from, bytes) => {
          // An old log may not show that this member has become a voter, so the first sender is always asked.
          const must_ask = this.#asked.size === 0 || this.#witnesses.includes(from);
          this.#pass(from, must_ask, () => handler(from, bytes));
        }),
      onPeer: (handler) => raft.onPeer(handler),
      ...(raft.probe && { probe: raft.probe.bind(raft) }),
    };
    deps.mesh.handle('member.witness', async (_from, params) => ({
      index: this.#note(statement.parse(params)),
    }));
  }

  start(replica: Pick<ReplicaApi, 'status' | 'on'>): void {
    this.#replica = replica;
    this.#chooseWitnesses();
    replica.on('configuration', () => this.#chooseWitnesses());
    replica.on('applied', () => this.#tellSoon());
    this.#deps.mesh.onPeer((peer, up) => {
      if (!up || !this.#witnesses.includes(peer)) return;
      // Report the index again, because the peer may have restarted before it saved the last report.
      if (this.#reported.has(peer)) this.#reported.set(peer, 0);
      void this.#call(peer);
    });
  }

  /** Resolves when all writes have finished. */
  stop(): Promise<void> {
    if (!this.#saving.isIdle()) this.#saving.wake();
    this.#saving.stop();
    this.#telling.stop();
    return this.#writes.settled();
  }

  #chooseWitnesses(): void {
    const { id, configuration } = this.#replica!.status();
    const voters = [...new Set([...configuration.voters, ...configuration.voters_outgoing])];
    const others = voters.length > 1 ? voters : configuration.learners.slice(0, learner_witnesses);
    this.#witnesses = voters.includes(id) ? others.filter((other) => other !== id) : [];
  }

  #pass(peer: number, must_ask: boolean, deliver: () => void): void {
    if (!must_ask || this.#asked.has(peer) || this.#telling.signal.aborted) {
      deliver();
      return;
    }
    void this.#call(peer);
    const held = this.#calls.get(peer);
    if (held !== undefined && held.length < max_held_frames) held.push(deliver);
  }

  #tellSoon(): void {
    if (this.#witnesses.length > 0) this.#telling.wake(tell_every_ms);
  }

  #tell(): void {
    const { applied } = this.#replica!.status();
    for (const peer of this.#witnesses)
      if (this.#deps.mesh.isUp(peer) && (this.#reported.get(peer) ?? 0) < applied) void this.#call(peer);
  }

  /**
   * Calls a witness. The first call only asks and reports no index, so that the peer keeps its old record in
   * case the answer is lost.
   */
  async #call(peer: number): Promise<void> {
    const { mesh, file, life, start_index } = this.#deps;
    if (this.#telling.signal.aborted || this.#calls.has(peer)) return;
    const held: (() => void)[] = [];
    this.#calls.set(peer, held);
    const is_first = !this.#reported.has(peer);
    // The member ID is sent explicitly, because peers already know a rejoining host by its new ID before it
    // has emptied its Raft log.
    const params = { member: file.member, life, index: is_first ? 0 : this.#replica!.status().applied };
    if (this.#deps.isPersisting?.() === false) params.index = 0;
    let known = 0;
    try {
      known = (await mesh.call(peer, 'member.witness', params, { timeout_ms: ask_timeout_ms })).index;
      this.#reported.set(peer, params.index);
      this.#asked.add(peer);
      if (is_first) this.#tellSoon();
    } catch (error) {
      // A peer that is connected but does not answer, such as one with an earlier release, must not keep Raft
      // waiting.
      const { code } = error as { readonly code?: string };
      if (code !== 'unreachable' && code !== 'broken' && mesh.isUp(peer)) this.#asked.add(peer);
    }
    this.#calls.delete(peer);
    if (is_first && known > start_index && !this.#isFaulty())
      this.#deps.onLoss(`it had applied Raft log entry ${known}, but its log ended at ${start_index}`);
    if (this.#asked.has(peer)) for (const deliver of held) deliver();
  }

  /** A member with damaged storage is already known to have lost entries. */
  #isFaulty(): boolean {
    const { id, faulty } = this.#replica!.status();
    return faulty.some((of) => of.id === id);
  }

  /**
   * Records a member's report, and returns the index that an earlier run of its agent reported. A report from
   * the same run is not returned, because that run asks again if this host gets a new member ID.
   */
  #note(told: Statement): number {
    const last = this.#witnessed.get(told.member);
    const before = last === undefined || last.life === told.life ? 0 : last.index;
    if (told.index <= (last?.index ?? 0) || this.#telling.signal.aborted) return before;
    this.#witnessed.delete(told.member);
    this.#witnessed.set(told.member, told);
    if (this.#witnessed.size > max_members) this.#witnessed.delete(this.#witnessed.keys().next().value!);
    this.#saving.wake(save_every_ms);
    return before;
  }

  #save(): void {
    const { env, records, file } = this.#deps;
    const { cluster_uuid, generation } = file;
    this.#writes
      .take(() =>
        records.write(witness_file, { cluster_uuid, generation, statements: [...this.#witnessed.values()] }),
      )
      .catch((error: Error) => env.log('warn', `cannot write ${witness_file}`, { error: error.message }));
  }
}
