import { jobKey } from '../../config/keys.ts';
import type { Job } from '../../config/model.ts';
import { OpError, type OpsPorts } from '../types.ts';
import { repairLocks } from './interruptions.ts';
import { checkOps, dependencyGate, jobLocks } from './job-gate.ts';
import { isFinal } from './job-runner.ts';
import { type LockWish, repair_priority } from './locks.ts';
import { EngineStopped } from './op-result.ts';
import type { Passage } from './queue-rules.ts';
import type { RunningJobs, SchedulerParts } from './running-jobs.ts';
import { messageOf, type Session } from './session.ts';
import { isRepair, isUrgentRepair, whyOutdated } from './urgent-repairs.ts';

export interface Waiting {
  readonly id: number;
  readonly key: string;
  readonly repair: boolean;
  readonly urgent: boolean;
  /**
   * As it was when it was looked at last: whoever is in the queue and has not changed needs no other look.
   */
  job: Job;
  /** `gate`: it may not ask for its locks yet. `queue`: in the lock table's queue. */
  place: 'gate' | 'queue';
  /** What it waits for at the gate, in words; null: nothing, or nobody has looked yet. */
  why: string | null;
  /** Whether a rate limit was what held it at the gate. */
  is_rate_limited?: boolean;
  priority: number;
  locks: readonly LockWish[];
  /** Whether the log has, or was asked to have, its status as `waiting`. */
  shown: boolean;
  /**
   * The job that it was last seen to wait for. Its other dependencies need no look until that one has ended.
   */
  awaited?: number;
  /**
   * Its dependencies have ended and its opcodes are readable, so only the rules of the queue can still hold
   * it.
   */
  is_cleared?: boolean;
}

/** The opcodes that are read in one turn of the event loop, which also renews the lease. */
const ops_per_turn = 1_000;
/** Reading this many dependencies takes as long as reading one opcode. */
const depends_per_op = 20;
const rest_ms = 10;

export interface WaitingJobs {
  readonly jobs: ReadonlyMap<number, Waiting>;
  /** Adds a job at the gate, unless it is known already or has ended. */
  admit(id: number): void;
  /** Moves every job as far as it gets without a lock. */
  advance(): void;
  /** Starts a job that was granted its locks. false: it needs other locks by now, and has asked for those. */
  start(id: number): boolean;
  /** Records which jobs are `waiting` and which are `queued`. */
  recordStatus(has_slot: boolean): void;
}

export function createWaitingJobs(
  { session, opcodes, locks, rules }: SchedulerParts,
  running: Pick<RunningJobs, 'runners' | 'run'>,
  wake: () => void,
): WaitingJobs {
  const { ports } = session;
  const jobs = new Map<number, Waiting>();
  let ops_read = 0;
  let is_resting = false;

  const locksOf = ({ urgent }: Waiting, job: Job): readonly LockWish[] =>
    urgent ? repairLocks({ opcodes, locks }, job, ports.state) : jobLocks(opcodes, job, ports.state);

  function admit(id: number): void {
    if (jobs.has(id) || running.runners.has(id)) return;
    const key = jobKey(id);
    const job = ports.state.get('jobs', key);
    if (!job || isFinal(job.status)) return;
    const [repair, urgent, priority] = [isRepair(job), isUrgentRepair(job), priorityOf(job)];
    const shown = job.status === 'waiting';
    jobs.set(id, { id, key, repair, urgent, job, place: 'gate', why: null, priority, locks: [], shown });
  }

  /**
   * The jobs at the gate, the most urgent first. Those that have ended meanwhile are forgotten, priorities
   * are those of now.
   */
  function atGate(): readonly { readonly waiting: Waiting; readonly job: Job }[] {
    const found: { readonly waiting: Waiting; readonly job: Job }[] = [];
    for (const waiting of jobs.values()) {
      const job = ports.state.get('jobs', waiting.key);
      if (waiting.urgent && whyOutdated(ports.state, waiting.job) !== null) {
        locks.release(waiting.id);
        waiting.place = 'gate';
      }
      if (job === waiting.job && waiting.place === 'queue') continue;
      if (!job || isFinal(job.status)) {
        jobs.delete(waiting.id);
        locks.release(waiting.id);
        rules.leave(waiting.id);
        continue;
      }
      const priority = job === waiting.job ? waiting.priority : priorityOf(job);
      if (waiting.place === 'gate') found.push({ waiting, job });
      else if (priority !== waiting.priority) locks.request(waiting.id, priority, waiting.locks);
      waiting.priority = priority;
      waiting.job = job;
    }
    return found.sort((a, b) => a.waiting.priority - b.waiting.priority || a.job.id - b.job.id);
  }

  /** Other rules: who waits for locks by the old ones goes back, and who runs is counted by the new ones. */
  function takeNewRules(): void {
    if (!rules.renew()) return;
    for (const waiting of jobs.values()) {
      if (waiting.place === 'gate') continue;
      locks.release(waiting.id);
      rules.leave(waiting.id);
      waiting.place = 'gate';
    }
    for (const id of running.runners.keys()) {
      const job = ports.state.get('jobs', jobKey(id));
      if (job) rules.count(job);
    }
  }

  /** Returns whether the job's dependencies and opcodes allow it to go on. If they never will, it ends. */
  function clear(waiting: Waiting, job: Job): boolean {
    const awaited =
      waiting.awaited === undefined ? undefined : ports.state.get('jobs', jobKey(waiting.awaited));
    if (awaited !== undefined && !isFinal(awaited.status)) return false;
    ops_read += job.depends.length / depends_per_op;
    const gate = dependencyGate(ports.state, job);
    if (gate.type === 'wait') {
      waiting.awaited = gate.job;
      waiting.why = `waits for job ${gate.job} to end`;
      return false;
    }
    if (gate.type === 'never') fail(waiting, job, gate.error);
    waiting.is_cleared = gate.type === 'open' && isReadable(waiting, job);
    return waiting.is_cleared;
  }

  /** A job that cannot be read ends. */
  function isReadable(waiting: Waiting, job: Job): boolean {
    ops_read += job.ops.length;
    const error = unreadable(ports, opcodes, job);
    if (error) fail(waiting, job, error);
    return error === null;
  }

  function fail({ id }: Waiting, job: Job, error: OpError): void {
    jobs.delete(id);
    // It may have passed the rules of the queue, which count it from then on.
    rules.leave(id);
    running.run(job, [], error);
  }

  function mustRest(): boolean {
    if (ops_read < ops_per_turn || is_resting) return is_resting;
    is_resting = true;
    ports.after(rest_ms, () => {
      ops_read = 0;
      is_resting = false;
      wake();
    });
    return true;
  }

  /** Moves a job at the gate on as far as it gets without a lock. */
  function review(waiting: Waiting, job: Job): void {
    const was_cleared = waiting.is_cleared === true;
    if (!was_cleared && !clear(waiting, job)) return;
    const outdated = waiting.urgent ? whyOutdated(ports.state, job) : null;
    const passage: Passage = outdated === null ? rules.pass(job) : { type: 'rejected', why: outdated };
    waiting.is_rate_limited = passage.type === 'held' && passage.is_rate_limited === true;
    if (passage.type === 'held') {
      waiting.why = passage.why;
      return;
    }
    if (passage.type === 'rejected') {
      if (waiting.why !== passage.why) reject(job.id, passage.why);
      waiting.why = passage.why;
      return;
    }
    // The state has changed since the job was read, and its locks depend on the state.
    if (was_cleared && !isReadable(waiting, job)) return;
    waiting.why = null;
    waiting.place = 'queue';
    waiting.locks = locksOf(waiting, job);
    locks.request(waiting.id, waiting.priority, waiting.locks);
  }

  function reject(job: number, why: string): void {
    const command = { type: 'job-cancel', time: ports.wall_s(), job, or_ended: true, why } as const;
    session.propose(command).catch((error: unknown) => {
      // The next session looks at it again.
      if (!(error instanceof EngineStopped))
        ports.log('warn', `cannot reject job ${job}: ${messageOf(error)}`);
    });
  }

  function start(id: number): boolean {
    const waiting = jobs.get(id)!;
    const job = ports.state.get('jobs', jobKey(id))!;
    // What the locks were computed from may have changed while it waited.
    const needed = locksOf(waiting, job);
    if (JSON.stringify(needed) !== JSON.stringify(waiting.locks)) {
      locks.release(id);
      waiting.locks = needed;
      locks.request(id, waiting.priority, needed);
      return false;
    }
    jobs.delete(id);
    running.run(job, locks.heldBy(id), null);
    return true;
  }

  function advance(): void {
    takeNewRules();
    // During a rest only repairs go on, so the other jobs keep their order.
    for (const { waiting, job } of atGate()) if (waiting.repair || !mustRest()) review(waiting, job);
  }

  return {
    jobs,
    admit,
    advance,
    start,
    recordStatus: (has_slot) => recordStatus(session, jobs.values(), has_slot),
  };
}

/**
 * Ganeti has two states before a job runs: `waiting` for locks, `queued` for all else. A job that is still in
 * the lock table's queue although a slot is free lacks only locks. Repairs spend no entry on this.
 */
function recordStatus(session: Session, all: Iterable<Waiting>, has_slot: boolean): void {
  const { ports } = session;
  const changed = [...all].filter(({ shown, place, repair }) =>
    shown ? place === 'gate' : has_slot && place === 'queue' && !repair,
  );
  for (const [waiting, some] of Map.groupBy(changed, ({ shown }) => !shown)) {
    for (const one of some) one.shown = waiting;
    const jobs = some.map(({ id }) => id);
    session.propose({ type: 'jobs-wait', time: ports.wall_s(), jobs, waiting }).catch((error: unknown) => {
      if (!(error instanceof EngineStopped))
        ports.log('warn', `cannot record the status of jobs ${jobs.join(', ')}: ${messageOf(error)}`);
    });
  }
}

/** The error that a job ends with if its ops cannot be parsed; null if they can. */
function unreadable(ports: OpsPorts, opcodes: SchedulerParts['opcodes'], job: Job): OpError | null {
  try {
    checkOps(
      opcodes,
      job.ops.map((op) => op.input),
    );
    jobLocks(opcodes, job, ports.state);
    return null;
  } catch (error) {
    if (error instanceof OpError) return error;
    ports.log('error', `job ${job.id} cannot be read: ${messageOf(error)}`);
    return new OpError(
      'OpPrereqError',
      `job ${job.id} cannot be read: ${messageOf(error)}`,
      'internal_error',
    );
  }
}

/** Ganeti's rule: the most urgent of its ops that have not ended. */
function priorityOf(job: Job): number {
  if (isUrgentRepair(job)) return repair_priority;
  const open = job.ops.filter((op) => !isFinal(op.status)).map((op) => op.priority);
  return open.length > 0 ? Math.min(...open) : 0;
}
