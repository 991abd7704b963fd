/**
 * The safety rules that must hold under any fault. They are checked against what the hosts really do, never
 * only against what an agent reports about itself.
 * - O1: No instance runs twice.
 * - O3: No acknowledged change is lost.
 * - O4: There is one leader per term, which has applied all earlier entries, and one holder of the master IP.
 * - O5: The same Raft index has the same state hash on every replica.
 * - O10: Logs, queues and frames stay within their bounds.
 *
 * A "member" is one run of a host's agent within a cluster. The "keeper" is the host's supervisor process,
 * which adds and removes the master IP. Each disaster recovery starts a new "generation" of the cluster.
 */
import type { State } from '../../../src/config/api.ts';
import { limits } from '../../../src/config/limits.ts';
import { proposal_limits } from '../../../src/consensus/replica/waiting-proposals.ts';
import { mesh_limits } from '../../../src/mesh/limits.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import type { StepKey } from '../../../src/ops/types.ts';
import type { SimHost } from '../host/sim-host.ts';
import { QuotaOracle } from '../quotas/oracle.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { type Leading, total_memory_mib } from '../world.ts';
import type { Harm } from './harm.ts';
import { LeaseOracles } from './leases.ts';
import type { MirrorOracle } from './mirror.ts';
import { PlacementOracle } from './placement.ts';
import type { TimingOracle } from './timing.ts';

/**
 * The longest that two hosts may hold the master IP if the old leader's agent still runs. It covers the
 * leader's deadline, the keeper's next check and a stop script that hangs.
 */
const max_address_overlap_ms = 2_500;
/**
 * The same limit if the old leader's agent is gone. It can then commit nothing, but its keeper may have to
 * restart before it removes the address.
 */
const max_dead_overlap_ms = 5_000;
/**
 * The limit for the disk of the Raft log, which holds the reserve file, the segments and snapshots in
 * progress. The log is compacted, and nothing else there grows.
 */
const max_log_bytes = 160 * 1024 * 1024;
/** The maximum number of rows in the configuration's tables of short-lived objects. */
const max_rows = [
  ['jobs', limits.pending_jobs + limits.finished_jobs],
  ['requests', limits.requests],
  ['tokens', limits.tokens],
  ['filters', limits.filters],
] as const;
/**
 * The limit for one host's pending calls to all others. It needs a few for each job and instance, plus lease
 * renewals.
 */
const max_calls = 500;
/**
 * The limit for one leader's pending proposals. It needs a few for each job, node and instance. The leader's
 * own limit is eight times as high.
 */
const max_proposals = 500;
/** How many Raft indices a replica may lag and still have its state hash compared. */
const hashes_kept = 200_000;

export class Oracles {
  readonly #time: VirtualTime;
  readonly #fail: (what: string) => void;
  /** Hosts on which an instance runs, by instance. */
  readonly #running = new Map<string, Set<string>>();
  readonly #address = new Map<string, number>();
  readonly #keeper_stalled_ms = new Map<string, number>();
  /** The member (one run of the agent) that took the master IP, by host. */
  readonly #taken_by = new Map<string, unknown>();
  readonly #leaders = new Map<number, string>();
  /**
   * The state hashes by generation and index. A recovered generation reuses the indices after the end of its
   * survivor's Raft log.
   */
  readonly #hashes = new Map<number, Map<number, string>>();
  /**
   * The highest Raft index that any replica had applied in each term, and that replica's host, by generation
   * and then by term.
   */
  readonly #known = new Map<number, Map<number, { readonly index: number; readonly host: string }>>();
  #generation = 1;
  #survives: ReadonlySet<number> = new Set();
  /** The request ID of each job that was acknowledged to a client, by job ID. */
  readonly acknowledged = new Map<number, string>();
  /** The job ID by request ID. Every repetition of a request must get the same job. */
  readonly #job_of = new Map<string, number>();
  /** The total number of state hashes that have been compared. */
  hashes_compared = 0;
  readonly leases: LeaseOracles;
  readonly quotas: QuotaOracle;
  readonly placement: PlacementOracle;

  constructor(time: VirtualTime, fail: (what: string) => void) {
    this.#time = time;
    this.#fail = fail;
    this.leases = new LeaseOracles(fail);
    this.quotas = new QuotaOracle(fail);
    this.placement = new PlacementOracle(total_memory_mib, fail);
  }

  // ---- O1

  /**
   * If true, O1 is not checked. Set it when a host without a watchdog is frozen for too long, which
   * time-based fencing cannot handle.
   */
  unfenced = false;

  runs(host: string, instance: string, runs: boolean): void {
    this.placement.runs(instance, runs);
    const hosts = this.#running.get(instance) ?? new Set<string>();
    this.#running.set(instance, hosts);
    if (!runs) {
      hosts.delete(host);
      return;
    }
    const [other] = hosts;
    hosts.add(host);
    if (other !== undefined && other !== host && !this.unfenced)
      this.#fail(`O1: instance ${instance} runs on ${host} while it runs on ${other}`);
  }

  // ---- O2: no acknowledged disk write is lost

  /** The oracle for mirrored disks. The cluster sets it. */
  mirrors: Pick<MirrorOracle, 'acknowledged' | 'applied' | 'copyStarts' | 'takenForSame'> | null = null;

  wrote(host: string, disk: string, written: number): void {
    this.mirrors?.acknowledged(host, disk, written);
  }

  takenForSame(host: string, disk: string): void {
    this.mirrors?.takenForSame(host, disk);
  }

  copyStarts(host: string, disk: string, content: number): void {
    this.mirrors?.copyStarts(host, disk, content);
  }

  // ---- O7: no guest is harmed needlessly

  /** Called when a guest is paused, frozen or killed. The cluster sets it. */
  harmed: (host: string, instance: string, harm: Harm) => void = () => undefined;

  // ---- callbacks for counting rare states and timing faults

  /** Callbacks for changes of leadership and for thawed guests. The cluster sets them. */
  leading: (host: string, what: Leading) => void = () => undefined;
  thawed: (instance: string, epoch: number) => void = () => undefined;
  /** Called when the leader has applied an entry. Faults that wait for a certain moment set it. */
  leaderApplied: (host: SimHost, member: Member) => void = () => undefined;

  /** Called when a leader has applied an entry, for faults that wait for a step of a job (step-faults.ts). */
  stepWatcher: (member: Member) => void = () => undefined;

  hostsRunning(instance: string): ReadonlySet<string> {
    return this.#running.get(instance) ?? new Set();
  }

  // ---- O4

  address(host: string, held: boolean): void {
    if (held) {
      this.#address.set(host, this.#time.now_ms);
      this.#taken_by.set(host, this.actingOn(host));
      this.timing?.tookAddress(host, this.holders);
      if (this.#address.size > 1)
        for (const most_ms of [max_address_overlap_ms, max_dead_overlap_ms])
          this.#time.after(most_ms, () => this.#checkOverlap(most_ms));
      return;
    }
    this.#address.delete(host);
  }

  keeperStoodStill(host: string): void {
    this.#keeper_stalled_ms.set(host, this.#time.now_ms);
    this.timing?.excuse(host);
  }

  /**
   * Checks that no two hosts have both held the master IP for this long. Hosts that are frozen, or recently
   * were, are exempt.
   */
  #checkOverlap(most_ms: number): void {
    const sameLife = (host: string) => this.actingOn(host) === this.#taken_by.get(host);
    const now_ms = this.#time.now_ms;
    const holders = [...this.#address].filter(
      ([host, since_ms]) =>
        now_ms - since_ms >= most_ms &&
        now_ms - (this.#keeper_stalled_ms.get(host) ?? Number.NEGATIVE_INFINITY) > most_ms &&
        !this.frozen(host) &&
        (most_ms >= max_dead_overlap_ms || sameLife(host)),
    );
    // If all holders still run the same agent, the check with the shorter limit has already reported them.
    const was_reported = most_ms >= max_dead_overlap_ms && holders.every(([host]) => sameLife(host));
    if (holders.length > 1 && !was_reported)
      this.#fail(
        `O4: the master address is on ${holders.map(([host]) => host).join(' and ')} for ${most_ms} ms`,
      );
  }

  /**
   * Returns a value that identifies the member running on a host. A restarted agent is another member, which
   * cannot commit entries of its predecessor's leadership. The cluster sets this function.
   */
  actingOn: (host: string) => unknown = () => null;

  /** Returns whether neither the keeper nor the agent of a host can act. The cluster sets this function. */
  frozen: (host: string) => boolean = () => false;

  get holders(): readonly string[] {
    return [...this.#address.keys()];
  }

  // ---- O14: adaptive timing

  /** The oracle for adaptive timing. The cluster sets it. */
  timing: TimingOracle | null = null;

  tookRole(host: string, role: string): void {
    this.timing?.tookRole(host, role);
  }

  gaveUpLeader(host: string, leader: number): void {
    this.timing?.gaveUp(host, leader);
  }

  // ---- O11: a job step that has ended is not run again

  /** Called when a leader asks a node to run a step. The cluster sets it. */
  asksForStep: (host: string, key: StepKey) => void = () => undefined;

  // ---- O4: a new leader has applied all earlier entries

  /**
   * Records the index that a Raft replica has applied, under its current term. The entry was committed in
   * that term or an earlier one.
   */
  knows(host: string, member: Member): void {
    const { generation } = member.file;
    const terms = this.#known.get(generation) ?? new Map<number, { index: number; host: string }>();
    this.#known.set(generation, terms);
    const { term } = member.replica.status();
    const { index } = member.state;
    if (index > (terms.get(term)?.index ?? 0)) terms.set(term, { index, host });
  }

  /**
   * Called when a leader starts its work. Checks that it has applied everything that any replica applied in
   * earlier terms.
   */
  leads(host: string, member: Member): void {
    const { term } = member.replica.status();
    const { index } = member.state;
    for (const [earlier, known] of this.#known.get(member.file.generation) ?? [])
      if (earlier < term && known.index > index)
        this.#fail(
          `O4: ${host} takes up the lead of term ${term} with ${index} entries applied, ${known.host} had applied ${known.index} in term ${earlier}`,
        );
  }

  // ---- O3, O4, O5: checks after each applied entry

  /**
   * Checks O5: the member's state hash equals that of the others at this index. The cost of a hash is
   * proportional to the changes since the last one.
   */
  compareHash(host: SimHost, member: Member): void {
    const { index, hash } = member.stateHash();
    const { generation } = member.file;
    const hashes = this.#hashes.get(generation) ?? new Map<number, string>();
    this.#hashes.set(generation, hashes);
    const known = hashes.get(index);
    this.hashes_compared += 1;
    if (known === undefined) {
      hashes.set(index, hash);
      hashes.delete(index - hashes_kept);
    } else if (known !== hash) {
      this.#fail(`O5: index ${index} hashes to ${hash} on ${host.name}, to ${known} elsewhere`);
    }
  }

  applied(host: SimHost, member: Member): void {
    const { generation } = member.file;
    if (generation > this.#generation) this.#recovered(generation);
    this.quotas.watch(member.state as State, generation);
    this.mirrors?.applied(member);
    const { role, term } = member.replica.status();
    if (role !== 'leader') return;
    this.leaderApplied(host, member);
    this.stepWatcher(member);
    this.placement.look(member, member.state);
    const leader = this.#leaders.get(term);
    if (leader === undefined) this.#leaders.set(term, host.name);
    else if (leader !== host.name) this.#fail(`O4: ${host.name} leads in term ${term}, as ${leader} did`);
  }

  /**
   * Called before the cluster is recovered on a survivor. After the recovery, acknowledged jobs that only the
   * lost hosts knew may be missing.
   * @param kept The jobs that the survivor has applied.
   */
  recovering(kept: ReadonlySet<number>): void {
    this.#survives = kept;
  }

  #recovered(generation: number): void {
    this.#generation = generation;
    for (const [job, request_id] of this.acknowledged) {
      if (this.#survives.has(job)) continue;
      this.acknowledged.delete(job);
      this.#job_of.delete(request_id);
    }
  }

  /** Whether the cluster was recovered. */
  get was_recovered(): boolean {
    return this.#generation > 1;
  }

  /** Records that a member of this generation has acknowledged a job to a client. */
  jobAcknowledged(job: number, request_id: string, generation = this.#generation): void {
    // Ignore acknowledgements from hosts that the cluster was recovered without.
    if (generation < this.#generation) return;
    const before = this.acknowledged.get(job);
    if (before !== undefined && before !== request_id)
      this.#fail(`O3: job ${job} was promised to ${before} and to ${request_id}`);
    const other = this.#job_of.get(request_id) ?? job;
    if (other !== job) this.#fail(`O3: ${request_id} was told of job ${other}, then of job ${job}`);
    this.#job_of.set(request_id, job);
    this.acknowledged.set(job, request_id);
  }

  // ---- O10

  frame(host: string, bytes: number): void {
    if (bytes > mesh_limits.max_frame_bytes) this.#fail(`O10: ${host} sends a frame of ${bytes} bytes`);
  }

  calls(host: string, waiting: number): void {
    if (waiting > max_calls) this.#fail(`O10: ${waiting} calls of ${host} wait for an answer`);
  }

  #checkWaiting({ name, agent, queued_bytes }: SimHost): void {
    const { count = 0, bytes = 0 } = agent?.waiting_proposals ?? {};
    if (count > max_proposals || bytes > proposal_limits.bytes)
      this.#fail(`O10: ${count} proposals of ${bytes} bytes wait on ${name}`);
    for (const { member, raft, rpc } of queued_bytes)
      if (raft > mesh_limits.raft_queue_bytes || rpc > mesh_limits.rpc_hard_queue_bytes)
        this.#fail(`O10: ${raft} bytes of Raft and ${rpc} of calls wait on ${name} for member ${member}`);
  }

  checkBounds(hosts: readonly SimHost[]): void {
    for (const host of hosts) {
      if (host.log_disk.used_bytes > max_log_bytes)
        this.#fail(`O10: the log of ${host.name} takes ${host.log_disk.used_bytes} bytes`);
      this.#checkWaiting(host);
      for (const [table, most] of max_rows) {
        const rows = host.member?.state.list(table).length ?? 0;
        if (rows > most) this.#fail(`O10: ${host.name} keeps ${rows} ${table}: expected ${most} at most`);
      }
    }
  }
}
