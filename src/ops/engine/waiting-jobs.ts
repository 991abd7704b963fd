import { jobKey } from '../../config/keys.ts';
import type { Job } from '../../config/model.ts';
import { OpError, type OpsPorts } from '../types.ts';
import { repairLocks } from './interruptions.ts';
import { checkOps, dependencyGate, jobLocks } from './job-gate.ts';
import { isFinal } from './job-runner.ts';
import { type LockWish, repair_priority } from './locks.ts';
import { EngineStopped } from './op-result.ts';
import { ownLockError } from './own-lock.ts';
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
   * The job as it was last examined. A job in the lock queue is only examined again when this record changes.
   */
  job: Job;
  /**
   * `gate` means that the job may not request its locks yet. `queue` means that it waits in the lock table's
   * queue.
   */
  place: 'gate' | 'queue';
  /**
   * Describes what the job waits for at the gate. Null if nothing holds it there, or if it has not been
   * examined yet.
   */
  why: string | null;
  /** Whether a rate limit was what held it at the gate. */
  is_rate_limited?: boolean;
  priority: number;
  locks: readonly LockWish[];
  /** Whether the status `waiting` has been recorded or proposed for the job. */
  shown: boolean;
  /**
   * The unfinished dependency that was found last. The other dependencies need not be checked until it has
   * ended.
   */
  awaited?: number;
  /**
   * True if the job's dependencies have ended and its opcodes are valid. Only job filters and rate limits can
   * still hold it at the gate.
   */
  is_cleared?: boolean;
}

/**
 * Limits the opcodes that are parsed in one turn of the event loop, so that the lease renewal is not delayed.
 */
const ops_per_turn = 1_000;
/** Checking this many dependencies takes as long as parsing one opcode. */
const depends_per_op = 20;
const rest_ms = 10;

export interface WaitingJobs {
  readonly jobs: ReadonlyMap<number, Waiting>;
  /** Adds a job at the gate, unless it is known already or has ended. */
  admit(id: number): void;
  /** Moves the jobs that may request their locks from the gate to the lock queue. */
  advance(): void;
  /**
   * Starts a job that was granted its locks. Returns false if the job now needs different locks, in which
   * case it is queued for those.
   */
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

  const locksOf = ({ repair }: Waiting, job: Job): readonly LockWish[] =>
    repair ? repairLocks({ opcodes, locks }, job, ports.state) : jobLocks(opcodes, job, ports.state);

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
   * Returns the jobs at the gate, the most urgent first. Also drops the jobs that have ended, and updates the
   * priorities of the others.
   */
  function atGate(): readonly { readonly waiting: Waiting; readonly job: Job }[] {
    const found: { readonly waiting: Waiting; readonly job: Job }[] = [];
    for (const waiting of jobs.values()) {
      const job = ports.state.get('jobs', waiting.key);
      if (waiting.repair && whyOutdated(ports.state, waiting.job) !== null) {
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

  /**
   * If the job filters have changed, sends the jobs in the lock queue back to the gate and counts the running
   * jobs against the new limits.
   */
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

  /**
   * Returns whether the job's dependencies and opcodes allow it to proceed. Fails the job if they never will.
   */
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

  /** Returns whether the job's opcodes can be parsed. Fails the job if they cannot. */
  function isReadable(waiting: Waiting, job: Job): boolean {
    ops_read += job.ops.length;
    const error = unreadable(ports, opcodes, job);
    if (error) fail(waiting, job, error);
    return error === null;
  }

  function fail({ id }: Waiting, job: Job, error: OpError): void {
    jobs.delete(id);
    // The job may have passed the queue rules, and would then still count against their limits.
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

  /** Checks a job at the gate, and queues it for its locks if nothing holds it back. */
  function review(waiting: Waiting, job: Job): void {
    const was_cleared = waiting.is_cleared === true;
    if (!was_cleared && !clear(waiting, job)) return;
    const outdated = waiting.repair ? whyOutdated(ports.state, job) : null;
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
    // Validate the job again. Its locks depend on the state, which may have changed since the last
    // validation.
    if (was_cleared && !isReadable(waiting, job)) return;
    waiting.why = null;
    waiting.place = 'queue';
    waiting.locks = locksOf(waiting, job);
    locks.request(waiting.id, waiting.priority, waiting.locks, isBrief(job));
    const error = ownLockError({ session, opcodes, locks }, job, running.runners.keys());
    if (error === null) return;
    locks.release(waiting.id);
    fail(waiting, job, error);
  }

  function reject(job: number, why: string): void {
    const command = { type: 'job-cancel', time: ports.wall_s(), job, or_ended: true, why } as const;
    session.propose(command).catch((error: unknown) => {
      // If the session has ended, the next session examines the job again.
      if (!(error instanceof EngineStopped))
        ports.log('warn', `cannot reject job ${job}: ${messageOf(error)}`);
    });
  }

  function start(id: number): boolean {
    const waiting = jobs.get(id)!;
    const job = ports.state.get('jobs', jobKey(id))!;
    // The state from which the locks were computed may have changed while the job waited.
    const needed = locksOf(waiting, job);
    if (JSON.stringify(needed) !== JSON.stringify(waiting.locks)) {
      locks.release(id);
      waiting.locks = needed;
      locks.request(id, waiting.priority, needed, isBrief(job));
      return false;
    }
    jobs.delete(id);
    running.run(job, locks.heldBy(id), null);
    return true;
  }

  function advance(): void {
    takeNewRules();
    // Once the parsing budget of this turn is used up, only repairs proceed. All other jobs wait, so they
    // keep their order.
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
 * Records Ganeti's two statuses for jobs that have not started: `waiting` if a job only waits for locks,
 * otherwise `queued`. A job only waits for locks if it is still in the lock queue although a slot is free.
 * Repairs are skipped to save Raft log entries.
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

const isBrief = ({ ops }: Job): boolean =>
  ops.every(({ input }) => input.OP_ID === 'OP_INSTANCE_STARTUP' || input.OP_ID === 'OP_INSTANCE_REBOOT');

/** As in Ganeti, a job has the priority of its most urgent unfinished op. */
function priorityOf(job: Job): number {
  if (isUrgentRepair(job)) return repair_priority;
  const open = job.ops.filter((op) => !isFinal(op.status)).map((op) => op.priority);
  return open.length > 0 ? Math.min(...open) : 0;
}
