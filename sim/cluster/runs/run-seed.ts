/**
 * Runs one simulation from one seed: it creates a cluster, joins the hosts, injects faults under load, ends
 * the faults and waits for convergence. The seed determines everything, so the same seed gives the same
 * trace.
 */

import { default_ha, scaled_ha } from '../../../src/config/defaults.ts';
import { horizonMs } from '../../../src/config/ha/failover-timeout.ts';
import type { HistoryRecord } from '../../history/jsonl.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Marks } from '../../kit/marks.ts';
import { formatSeed } from '../../kit/seed.ts';
import { Trace } from '../../kit/trace.ts';
import { createOps, type Shape } from '../../swarm/shape.ts';
import { Acts, type TimedAct } from '../acts.ts';
import { Breach, SimCluster } from '../cluster.ts';
import { Absences } from '../faults/absences.ts';
import { drawFaults } from '../faults/fault-knobs.ts';
import { Faults } from '../faults/faults.ts';
import type { Mark } from '../mark-names.ts';
import { leftOver, lostJob, notConverged } from '../oracles/convergence.ts';
import { notExplained } from '../oracles/explained.ts';
import { ProblemOracle } from '../oracles/problems/problem-oracle.ts';
import { repeatRemovals } from '../oracles/unfinished-removals.ts';
import type { Turn } from '../virtual-time.ts';
import { DeviceJobs, hasDeviceJobs } from '../workload/device-jobs.ts';
import { DiskJobs } from '../workload/disk-jobs.ts';
import { Drills, endOfDrills } from '../workload/drills.ts';
import { RecipeJobs } from '../workload/recipe-jobs.ts';
import type { Registers } from '../workload/registers.ts';
import { drawWork, Workload } from '../workload/workload.ts';
import type { HostHabits } from '../world.ts';
import { drawCalm } from './calm.ts';

export interface RunOptions {
  readonly seed: number;
  /** The number of hosts at the start. If null, it is random. */
  readonly nodes: number | null;
  /** Virtual minutes of load and random faults, which follow the drills. */
  readonly minutes: number;
  /** Whether running instances gain and lose their eligibility for automatic failover during the run. */
  readonly protection_changes: boolean;
  /** Whether migrations use post-copy. If null, this is decided at random. */
  readonly postcopy?: boolean | null;
  /** Most replicated instances use DRBD. */
  readonly drbd?: boolean;
  /** The run has devices whatever its seed, and neither the first drills nor the jobs on disks. */
  readonly devices?: boolean;
  /**
   * If set, the lease, the candidate pool size and the first instances come from this description of a real
   * cluster instead of being random.
   */
  readonly shape?: Shape | null;
  readonly turn: Turn;
  /** Called with each line of the trace. */
  readonly sink?: (line: string) => void;
  /**
   * Called at the end of the run, even after a violation, with the history of the clients' reads and writes
   * of test values (registers), which is checked for linearizability.
   */
  readonly history?: (records: readonly HistoryRecord[]) => void;
  /** Called with the cluster before the run starts. It may observe the cluster, but must not change it. */
  readonly observe?: (cluster: SimCluster) => void;
  /** Called with every action as it is performed. Replaying all of them gives the same run. */
  readonly record?: (timed: TimedAct) => void;
  /** The actions to replay, instead of those that the seed would generate. */
  readonly play?: readonly TimedAct[];
}

export interface RunResult {
  readonly hash: string;
  readonly lines: number;
  readonly nodes: number;
  /** The virtual seconds of the whole run, including the creation of the cluster and the convergence. */
  readonly simulated_s: number;
  readonly converged_s: number;
  readonly events: number;
  readonly jobs: number;
  readonly marks: Marks<Mark>;
}

/**
 * The time limit for convergence. It must exceed five minutes, which is the longest interval between retries
 * of a failing repair.
 */
const max_convergence_ms = 420_000;
/**
 * The additional time, after everything else has converged, for repair to start on guests that are still
 * down.
 */
const max_repair_ms = 60_000;
const poll_ms = 500;
const bounds_every_ms = 5_000;
const kept_lines = 60;
/**
 * A run of at least this length has jobs of every opcode. It also has more drills, which are single faults
 * whose repair is timed.
 */
const every_opcode_minutes = 15;
const drill_share = 0.2;
const recipe_every_ms = 5_000;

function drawHabits(knobs: Knobs, seed: number): HostHabits {
  const rare = () => knobs.maybe(0.4, () => knobs.range(0, 0.2), 0);
  return {
    sync_ms: knobs.range(0.1, 12),
    pipe_ms: knobs.range(0.01, 1),
    deaf_guests: rare(),
    mute_monitors: rare(),
    master_ip_fails: rare(),
    master_ip_hangs: rare(),
    os_fails: rare(),
    start_fails: rare(),
    migrations_fail: rare(),
    has_bridges: true,
    oob_fails: new Knobs(seed ^ 0x00bf).range(0, 0.5),
    ...drawRaftLimits(new Knobs(seed ^ 0xc0de)),
    ...drawWatchdog(new Knobs(seed ^ 0xd06)),
    ...(new Knobs(seed ^ 0x2e70).chance(0.2) && { two_networks: true }),
  };
}

/**
 * Lowers the Raft compaction and transfer limits in half of the runs. With the production limits, a run is
 * too short for any member to need a snapshot, and a transfer ends almost at once. The caller passes a
 * separate random generator, so that the other random numbers do not change.
 */
function drawRaftLimits(knobs: Knobs): Pick<HostHabits, 'raft_limits'> {
  if (knobs.chance(0.5)) return {};
  const compaction = { every_entries: knobs.pick([15, 40, 120]), keep_entries: knobs.pick([2, 20]) };
  const transfer = { chunk_bytes: knobs.pick([1024, 8192, 65_536]), window: knobs.integer(1, 4) };
  return { raft_limits: { compaction, transfer } };
}

/**
 * Gives the hosts hardware watchdogs in some runs. The timeouts are the shortest that Skein requests, the
 * default, and one that lengthens the failover timeout.
 */
function drawWatchdog(knobs: Knobs): Pick<HostHabits, 'watchdog_ms'> {
  return knobs.chance(0.3) ? { watchdog_ms: knobs.pick([2_000, 5_000, 15_000]) } : {};
}

function drawDrbdNetwork(seed: number): Pick<HostHabits, 'drbd_own_network'> {
  return { drbd_own_network: new Knobs(seed ^ 0xd4bd).chance(0.25) };
}

function drawPool(knobs: Knobs, { shape }: RunOptions): number {
  const drawn = knobs.integer(3, 7);
  return shape?.candidate_pool_size ?? drawn;
}

function drawPostcopy(seed: number): boolean {
  return new Knobs(seed ^ 0x9057).chance(0.25);
}

/** @throws Error that contains the command to replay the seed and the last lines of the trace. */
export async function runSeed(options: RunOptions): Promise<RunResult> {
  const knobs = new Knobs(options.seed ^ 0x5eed);
  const trace = new Trace(kept_lines, options.sink ?? null);
  // Most runs use the default lease, as real clusters do. The scaled (shortened) lease doubles the CPU time
  // per simulated second.
  const calm = drawCalm(options);
  const drawn_lease = knobs.chance(calm.scaled_leases) ? 'scaled' : 'default';
  const lease = options.shape?.lease ?? drawn_lease;
  const cluster = new SimCluster({
    seed: options.seed,
    nodes: options.nodes ?? Math.min(knobs.integer(3, 7), calm.nodes),
    trace,
    turn: options.turn,
    drift: knobs.maybe(0.7, () => 0.01, 0),
    lease,
    candidate_pool_size: drawPool(knobs, options),
    delays: { least_ms: knobs.range(0.02, 1), mean_ms: knobs.range(0.05, 5) },
    habits: { ...drawHabits(knobs, options.seed), ...(options.drbd && drawDrbdNetwork(options.seed)) },
    postcopy: options.postcopy ?? drawPostcopy(options.seed),
    drbd: options.drbd ?? false,
  });
  const ha = lease === 'scaled' ? scaled_ha : default_ha;
  const fault_knobs = drawFaults(knobs, ha.kill_ms, options.seed, calm);
  let registers: Registers | null = null;
  try {
    options.observe?.(cluster);
    new ProblemOracle(cluster).start();
    await cluster.found();
    await cluster.joinAll();
    // Actions must begin at a whole millisecond.
    await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
    const acts = new Acts(cluster);
    registers = acts.registers;
    const faults = new Faults(cluster, acts, fault_knobs);
    const drawn = drawWork(knobs, cluster.options.nodes, options, calm);
    const work = new Workload(cluster, acts, drawn, options.shape ? createOps(options.shape) : null);
    const absences = new Absences(cluster, acts, horizonMs(ha, ha));
    faults.onLost = (host) => work.hostLost(host);
    faults.onDisaster = () => absences.stop();
    const recipes = new RecipeJobs(cluster, acts);
    const duration_ms = options.minutes * 60_000;
    if (options.record !== undefined) acts.onAct = options.record;
    if (options.play !== undefined) acts.play(options.play);
    else {
      const drills = new Drills(cluster, acts, recipes);
      // With fewer hosts, no guest fails over.
      if (cluster.hosts.length >= 3 && !options.devices) await drills.runPartial();
      // A cluster that is modeled on a real one (`shape`) gets no additional instances from the random job
      // generators (recipes).
      if (options.minutes >= every_opcode_minutes && !options.shape) {
        await drills.run(drill_share * duration_ms);
        recipes.start(calm.work * recipe_every_ms);
      }
      const has_devices = options.devices || (!options.shape && hasDeviceJobs(options.seed));
      const devices = has_devices ? new DeviceJobs(faults.scene, calm.work) : null;
      await devices?.prepare();
      work.start();
      if (drawn.absences) absences.start();
      faults.start(duration_ms);
      if (!options.shape && !options.devices) new DiskJobs(faults.scene, calm.work).start();
      devices?.start();
    }
    if (options.play !== undefined) await cluster.run(endOfDrills(options.play));
    for (let left_ms = duration_ms; left_ms > 0; left_ms -= bounds_every_ms) {
      await cluster.run(Math.min(left_ms, bounds_every_ms));
      cluster.oracles.checkBounds(cluster.hosts);
    }
    work.stop();
    recipes.stop();
    absences.stop();
    faults.healAll();
    return await converge(cluster, acts, trace);
  } catch (error) {
    const same = `--seed ${formatSeed(options.seed)} --minutes ${options.minutes}${options.nodes === null ? '' : ` --nodes ${options.nodes}`}${options.protection_changes ? ' --protection-changes' : ''}${options.postcopy ? ' --postcopy' : ''}${options.drbd ? ' --drbd' : ''}${options.devices ? ' --devices' : ''}`;
    const replay = options.shape
      ? `node sim/run-swarm.ts --seed ${formatSeed(options.seed)} --hours ${options.minutes / 60} --shape FILE`
      : `node sim/run-cluster.ts ${same}\nshrink: node sim/run-shrink.ts ${same}`;
    const text = error instanceof Breach ? error.message : (error as Error).stack;
    throw new Error(`${text}\nreplay: ${replay}\n${trace.last(kept_lines).join('\n')}`);
  } finally {
    options.history?.(registers?.records ?? []);
  }
}

/**
 * Waits until no work is in progress and the cluster has converged. The time limit restarts whenever the
 * number of open jobs reaches a new minimum, so a long queue may take longer as long as it makes progress.
 * @throws Breach if the cluster does not converge in time.
 */
export async function settle(
  cluster: SimCluster,
  acts: Acts,
  most_ms: number = max_convergence_ms,
): Promise<void> {
  acts.registers.stop();
  const wrong = () => notConverged(cluster) ?? lostJob(cluster) ?? leftOver(cluster);
  const repeated = new Set<string>();
  let next_look_ms = cluster.time.now_ms;
  let converged_ms: number | null = null;
  let fewest_open = Number.POSITIVE_INFINITY;
  let until_ms = cluster.time.now_ms + most_ms;
  while (cluster.time.now_ms < until_ms) {
    const held = await cluster.run(Math.ceil(until_ms - cluster.time.now_ms), () => {
      if (cluster.time.now_ms < next_look_ms) return false;
      next_look_ms = cluster.time.now_ms + poll_ms;
      const open = openJobs(cluster) ?? fewest_open;
      if (open < fewest_open) [fewest_open, until_ms] = [open, cluster.time.now_ms + most_ms];
      if (!acts.idle) return false;
      if (wrong() === null) return true;
      if (open === 0) repeatRemovals(cluster, acts, repeated);
      return false;
    });
    if (!held) continue;
    const unexplained = await notExplained(cluster);
    if (unexplained === null) return acts.registers.finish();
    converged_ms ??= cluster.time.now_ms;
    if (cluster.time.now_ms - converged_ms > max_repair_ms) throw new Breach(unexplained);
    await cluster.run(poll_ms);
    until_ms = Math.max(until_ms, cluster.time.now_ms + poll_ms);
  }
  noteWarnings(cluster);
  throw new Breach(`O8: not converged in ${most_ms / 1000} s: ${wrong()}`);
}

/** Returns the number of jobs that have not ended, or null if there is no leader. */
function openJobs(cluster: SimCluster): number | null {
  const jobs = cluster.leader()?.member.state.list('jobs');
  return jobs === undefined ? null : [...jobs].filter((job) => job.end_timestamp === null).length;
}

async function converge(cluster: SimCluster, acts: Acts, trace: Trace): Promise<RunResult> {
  const from_ms = cluster.time.now_ms;
  await settle(cluster, acts);
  const jobs = cluster.leader()?.member.state.list('jobs') ?? [];
  for (const job of jobs) {
    if (job.status === 'success') cluster.marks.hit('job done');
    else cluster.marks.hit(job.status === 'canceled' ? 'job canceled' : 'job failed');
  }
  for (const instance of cluster.leader()?.member.state.list('instances') ?? []) {
    for (const { evidence } of instance.owner_log) {
      if (evidence?.kind === 'horizon') cluster.marks.hit('failover by horizon');
      else if (evidence?.kind === 'power') cluster.marks.hit('failover by power');
      else if (evidence?.kind === 'released') cluster.marks.hit('failover by released');
      else if (evidence?.kind === 'word') cluster.marks.hit('failover by word');
      else if (evidence?.kind === 'boot') cluster.marks.hit('failover by boot');
      else if (evidence?.kind === 'stopped') cluster.marks.hit('failover by stop');
    }
  }
  return {
    hash: trace.hash,
    lines: trace.count,
    nodes: cluster.options.nodes,
    simulated_s: cluster.time.now_ms / 1000,
    converged_s: (cluster.time.now_ms - from_ms) / 1000,
    events: cluster.time.events,
    jobs: jobs.length,
    marks: cluster.marks,
  };
}

/** Writes the jobs' warnings to the trace. They are the first place to look when something is left over. */
function noteWarnings(cluster: SimCluster): void {
  for (const job of cluster.leader()?.member.state.list('jobs') ?? []) {
    for (const op of job.ops) {
      const warnings = op.log.filter(([, , kind]) => kind === 'warning').map(([, , , text]) => String(text));
      if (warnings.length > 0 || job.end_timestamp === null)
        cluster.note('job', `${job.id} ${job.status} ${op.input.OP_ID}: ${warnings.join('; ')}`);
    }
  }
}
