/**
 * The job engine: on the established leader, for one term, takes every job of the log to its end.
 *
 * Guarantees: a job that an earlier leader had begun has its locks again before any other gets any; at most
 * `max_running_jobs` run, and beside them a few repairs and those that wait for jobs of their own; waiting jobs start in the order of the lock table. After `stop()` nothing is proposed.
 * It keeps nothing that a new leader could not rebuild from the state.
 *
 * If a proposal's outcome stays unknown although the lead does not change (a slow disk), the session ends all the
 * same; an empty entry is then proposed, with back-off, and once it is applied everything before it is decided, so a
 * new session can go on from the state.
 */
import type { StateView } from '../../config/api.ts';
import { cluster_key, jobKey, meta_key } from '../../config/keys.ts';
import { levelHas } from '../../config/levels.ts';
import type { Job, LockRequest } from '../../config/model.ts';
import { type JobEngine, type JobProgress, type Opcode, OpError, type OpsPorts } from '../types.ts';
import { checkOps, dependencyGate, jobLocks, spareLocks } from './job-gate.ts';
import { hasStarted, isFinal, type JobRunner, runJob } from './job-runner.ts';
import { createLockTable, type LockTable, type LockWish } from './locks.ts';
import { EngineStopped, failureOf } from './op-result.ts';
import { createQueueRules, type QueueRules } from './queue-rules.ts';
import { createSession, isRefusal, messageOf, type Session } from './session.ts';

/** Ganeti's default, where the cluster says nothing. */
const default_max_running = 20;
/** Repairs run beside the limit: work that waits for a lost node must not keep that node's guests from being saved. */
export const repair_slots = 8;
const settle_first_ms = 250;
const settle_most_ms = 30_000;

interface Waiting {
  readonly id: number;
  readonly key: string;
  readonly repair: boolean;
  /** As it was when it was looked at last: whoever is in the queue and has not changed needs no other look. */
  job: Job;
  /** `gate`: it may not ask for its locks yet. `queue`: in the lock table's queue. */
  place: 'gate' | 'queue';
  /** What it waits for at the gate, in words; null: nothing, or nobody has looked yet. */
  why: string | null;
  priority: number;
  locks: readonly LockWish[];
  /** Whether the log has, or was asked to have, its status as `waiting`. */
  shown: boolean;
}

interface Duty {
  readonly session: Session;
  readonly locks: LockTable;
  readonly rules: QueueRules;
  readonly waiting: Map<number, Waiting>;
  readonly running: Map<number, JobRunner>;
  /** Those of the running that are repairs. */
  readonly repairs: Set<number>;
  /** Those of the running that wait for jobs of their own. */
  readonly parents: Set<number>;
  /** Those of the running that were asked for their spare locks. */
  readonly unlocked: Set<number>;
  /** What those that run last told of themselves. */
  readonly doing: Map<number, string>;
  /** Jobs below this id are known. */
  next_job: number;
}

export function createJobEngine(ports: OpsPorts, opcodes: ReadonlyMap<string, Opcode<unknown>>): JobEngine {
  const handlers = new Set<(progress: JobProgress) => void>();
  let term = 0;
  let duty: Duty | null = null;
  /** The last session, until the fate of what it proposed is known. */
  let unsettled: Session | null = null;
  let wake_pending = false;
  let cancel_settling: (() => void) | null = null;

  function open(): void {
    const session = createSession(ports, {
      onProgress: (progress) => {
        if (progress.step === '') mine.doing.set(progress.job, progress.progress.text);
        for (const handler of handlers) handler(progress);
      },
      onHalt: (unknown, reason) => onHalt(session, unknown, reason),
    });
    const mine: Duty = {
      session,
      locks: createLockTable(),
      rules: createQueueRules(ports.state, (job) => isRepair(job) || waitsForJobs(job)),
      waiting: new Map(),
      running: new Map(),
      repairs: new Set(),
      parents: new Set(),
      unlocked: new Set(),
      doing: new Map(),
      next_job: 1,
    };
    duty = mine;
    mine.next_job = ports.state.get('meta', meta_key)?.next_job ?? 1;
    const unfinished = ports.state.list('jobs').filter((job) => !isFinal(job.status));
    const started = unfinished.filter(hasStarted);
    mine.rules.renew();
    for (const job of started) mine.locks.retake(job.id, job.locks);
    for (const job of started) mine.rules.count(job);
    for (const job of started) run(mine, job, job.locks, null);
    for (const job of unfinished) if (!hasStarted(job)) admit(mine, job.id);
    schedule(mine);
  }

  function onHalt(session: Session, outcome_unknown: boolean, reason: string): void {
    if (duty?.session !== session) return;
    ports.log('warn', `job engine of term ${term} stops: ${reason}`);
    duty = null;
    unsettled = session;
    if (outcome_unknown) settle(settle_first_ms);
    else settle(settle_most_ms / 10);
  }

  /** Finds out, by an entry of our own, that everything proposed before is decided; then goes on. */
  function settle(delay_ms: number): void {
    const of_term = term;
    const still = (): boolean => term === of_term && duty === null && of_term !== 0;
    cancel_settling = ports.after(delay_ms, () => {
      ports.propose({ type: 'batch', time: ports.wall_s(), commands: [] }).then(
        () => {
          if (still()) reopen();
        },
        (error: unknown) => {
          if (!still()) return;
          if (isRefusal(error)) return reopen();
          ports.log('warn', `job engine of term ${of_term} still waits: ${messageOf(error)}`);
          settle(Math.min(settle_most_ms, delay_ms * 2));
        },
      );
    });
  }

  function reopen(): void {
    cancel_settling = null;
    unsettled?.releaseBars();
    unsettled = null;
    open();
  }

  function admit(mine: Duty, id: number): void {
    if (mine.waiting.has(id) || mine.running.has(id)) return;
    const key = jobKey(id);
    const job = ports.state.get('jobs', key);
    if (!job || isFinal(job.status)) return;
    const [repair, priority] = [isRepair(job), priorityOf(job)];
    const shown = job.status === 'waiting';
    mine.waiting.set(id, { id, key, repair, job, place: 'gate', why: null, priority, locks: [], shown });
  }

  /** The jobs at the gate, the most urgent first. Those that have ended meanwhile are forgotten, priorities are those of now. */
  function atGate(mine: Duty): readonly { readonly waiting: Waiting; readonly job: Job }[] {
    const found: { readonly waiting: Waiting; readonly job: Job }[] = [];
    for (const waiting of mine.waiting.values()) {
      const job = ports.state.get('jobs', waiting.key);
      if (job === waiting.job && waiting.place === 'queue') continue;
      if (!job || isFinal(job.status)) {
        mine.waiting.delete(waiting.id);
        mine.locks.release(waiting.id);
        mine.rules.leave(waiting.id);
        continue;
      }
      const priority = priorityOf(job);
      if (waiting.place === 'gate') found.push({ waiting, job });
      else if (priority !== waiting.priority) mine.locks.request(waiting.id, priority, waiting.locks);
      waiting.priority = priority;
      waiting.job = job;
    }
    return found.sort((a, b) => a.waiting.priority - b.waiting.priority || a.job.id - b.job.id);
  }

  /** Other rules: who waits for locks by the old ones goes back, and who runs is counted by the new ones. */
  function takeNewRules(mine: Duty): void {
    if (!mine.rules.renew()) return;
    for (const waiting of mine.waiting.values()) {
      if (waiting.place === 'gate') continue;
      mine.locks.release(waiting.id);
      mine.rules.leave(waiting.id);
      waiting.place = 'gate';
    }
    for (const id of mine.running.keys()) {
      const job = ports.state.get('jobs', jobKey(id));
      if (job) mine.rules.count(job);
    }
  }

  /** Moves a job at the gate on as far as it gets without a lock. */
  function review(mine: Duty, waiting: Waiting, job: Job): void {
    const gate = dependencyGate(ports.state, job);
    if (gate.type === 'wait') {
      waiting.why = `waits for job ${gate.job} to end`;
      return;
    }
    const readable = gate.type === 'never' ? gate.error : readableOps(job);
    if (readable) {
      mine.waiting.delete(waiting.id);
      run(mine, job, [], readable);
      return;
    }
    const passage = mine.rules.pass(job);
    if (passage.type === 'held') {
      waiting.why = passage.why;
      return;
    }
    if (passage.type === 'rejected') {
      if (waiting.why !== passage.why) reject(mine, job.id, passage.why);
      waiting.why = passage.why;
      return;
    }
    waiting.why = null;
    waiting.place = 'queue';
    waiting.locks = jobLocks(opcodes, job, ports.state);
    mine.locks.request(waiting.id, waiting.priority, waiting.locks);
  }

  function reject(mine: Duty, job: number, why: string): void {
    const command = { type: 'job-cancel', time: ports.wall_s(), job, or_ended: true, why } as const;
    mine.session.propose(command).catch((error: unknown) => {
      // The next session looks at it again.
      if (!(error instanceof EngineStopped))
        ports.log('warn', `job ${job} is not rejected: ${messageOf(error)}`);
    });
  }

  function readableOps(job: Job): OpError | null {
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

  function schedule(mine: Duty): void {
    takeNewRules(mine);
    for (const { waiting, job } of atGate(mine)) review(mine, waiting, job);
    const cluster = ports.state.get('cluster', cluster_key);
    const limit = cluster?.max_running_jobs ?? default_max_running;
    const most_repairs = cluster?.ha.max_repairs ?? repair_slots;
    for (let again = true; again; ) {
      again = false;
      const free = { ordinary: limit - ordinaryJobs(mine), repair: most_repairs - mine.repairs.size };
      const apart = (id: number): boolean => mine.waiting.get(id)!.repair;
      for (const id of mine.locks.grant(free.ordinary, apart, free.repair)) {
        const waiting = mine.waiting.get(id)!;
        const job = ports.state.get('jobs', jobKey(id))!;
        // What the locks were computed from may have changed while it waited.
        const locks = jobLocks(opcodes, job, ports.state);
        if (JSON.stringify(locks) !== JSON.stringify(waiting.locks)) {
          mine.locks.release(id);
          waiting.locks = locks;
          mine.locks.request(id, waiting.priority, locks);
          again = true;
          continue;
        }
        mine.waiting.delete(id);
        run(mine, job, mine.locks.heldBy(id), null);
      }
    }
    const level = cluster?.feature_level ?? 1;
    const room = ordinaryJobs(mine) < limit;
    if (levelHas(level, 'jobs-wait')) showWaiting(mine, room);
    if (levelHas(level, 'job-unlock') && room) freeNodes(mine);
  }

  /**
   * Whoever waits to have a node alone holds up every job of its instances: jobs that run give up what they do not need then.
   * The log has it first, or the next leader would hand them locks that another holds.
   */
  function freeNodes(mine: Duty): void {
    const wantsNode = ({ place, locks }: Waiting): boolean =>
      place === 'queue' && locks.some(({ name, exclusive }) => exclusive && name.startsWith('node/'));
    if (!mine.waiting.values().some(wantsNode)) return;
    for (const id of mine.running.keys()) {
      const job = mine.unlocked.has(id) ? undefined : ports.state.get('jobs', jobKey(id));
      // One that is being refused has no locks, and ops that cannot be read.
      const locks = job?.locks.length ? spareLocks(opcodes, job, ports.state) : [];
      if (locks.length === 0) continue;
      mine.unlocked.add(id);
      mine.session.propose({ type: 'job-unlock', time: ports.wall_s(), job: id, locks }).then(
        () => {
          mine.locks.drop(id, locks);
          if (duty === mine) wake();
        },
        (error: unknown) => {
          if (!(error instanceof EngineStopped))
            ports.log('warn', `job ${id} keeps its locks: ${messageOf(error)}`);
        },
      );
    }
  }

  /**
   * Ganeti's two states before a job runs: `waiting` for locks, `queued` for all else. Who is still in the lock table's queue
   * although there is `room` for another job lacks only locks. Repairs spend no entry on it.
   */
  function showWaiting(mine: Duty, room: boolean): void {
    const changed = [...mine.waiting.values()].filter(({ shown, place, repair }) =>
      shown ? place === 'gate' : room && place === 'queue' && !repair,
    );
    for (const [waiting, some] of Map.groupBy(changed, ({ shown }) => !shown)) {
      for (const one of some) one.shown = waiting;
      const jobs = some.map(({ id }) => id);
      mine.session
        .propose({ type: 'jobs-wait', time: ports.wall_s(), jobs, waiting })
        .catch((error: unknown) => {
          if (!(error instanceof EngineStopped))
            ports.log('warn', `the status of jobs ${jobs.join(', ')} is not recorded: ${messageOf(error)}`);
        });
    }
  }

  const waitsForJobs = (job: Job): boolean =>
    opcodes.get(job.ops[0]?.input.OP_ID ?? '')?.waits_for_jobs === true;

  function run(mine: Duty, job: Job, locks: readonly LockRequest[], reject: OpError | null): void {
    ports.placement.forget(job.id);
    const runner = runJob(mine.session, opcodes, { job, locks, reject });
    mine.running.set(job.id, runner);
    if (isRepair(job)) mine.repairs.add(job.id);
    else if (waitsForJobs(job)) mine.parents.add(job.id);
    const over = (): void => {
      mine.running.delete(job.id);
      mine.repairs.delete(job.id);
      mine.parents.delete(job.id);
      mine.unlocked.delete(job.id);
      mine.doing.delete(job.id);
      mine.rules.leave(job.id);
      mine.locks.release(job.id);
      if (duty === mine) wake();
    };
    runner.ended.then(over, (error: unknown) => {
      // The session's end is the only thing that a runner rejects with; the next session resumes the job.
      if (error instanceof EngineStopped) return;
      ports.log('error', `job ${job.id}: ${JSON.stringify(failureOf(error).result)}`);
      mine.session.halt(true, `job ${job.id} broke an invariant: ${messageOf(error)}`);
    });
  }

  function wake(): void {
    if (wake_pending || duty === null) return;
    wake_pending = true;
    // Joins the wakes of one turn, and keeps proposals out of the caller's stack (it may be applying entries).
    queueMicrotask(() => {
      wake_pending = false;
      const mine = duty;
      if (mine === null) return;
      const next = ports.state.get('meta', meta_key)?.next_job ?? 1;
      for (let id = mine.next_job; id < next; id++) admit(mine, id);
      mine.next_job = Math.max(mine.next_job, next);
      for (const runner of mine.running.values()) runner.wake();
      mine.session.changed();
      schedule(mine);
    });
  }

  function stop(): void {
    term = 0;
    cancel_settling?.();
    cancel_settling = null;
    const ending = duty;
    duty = null;
    if (!ending) return;
    // Its proposals may still commit, so its bars stay until a later term's own entry has decided about them.
    unsettled = ending.session;
    ending.session.halt(true, 'stopped');
  }

  return {
    start(new_term) {
      if (!Number.isSafeInteger(new_term) || new_term < 1)
        throw new RangeError(`term ${new_term}: expected a positive integer`);
      if (new_term === term) return;
      stop();
      term = new_term;
      reopen();
    },
    stop,
    wake,
    nodesChanged: () => duty?.session.changed(),
    onProgress(handler) {
      handlers.add(handler);
      return () => handlers.delete(handler);
    },
    doing: (id) => duty?.doing.get(id) ?? null,
    why(id) {
      const waiting = duty?.waiting.get(id);
      if (!duty || !waiting) return null;
      if (waiting.place === 'gate') return waiting.why;
      const blockers = duty.locks.blockers(id);
      if (blockers.length === 0)
        return `waits for one of ${duty.running.size} running jobs to end (max_running_jobs)`;
      const shown = blockers
        .slice(0, 5)
        .map(({ job, lock }) => `${lockInWords(ports.state, lock)} (job ${job})`);
      const more = blockers.length > shown.length ? ` and ${blockers.length - shown.length} more` : '';
      return `waits for ${shown.join(', ')}${more}`;
    },
  };
}

/** How many of those that run count for `max_running_jobs`. */
const ordinaryJobs = ({ running, repairs, parents }: Duty): number =>
  running.size - repairs.size - parents.size;

/** Nodes, groups and networks are locked by their UUIDs; people know their names. */
function lockInWords(state: StateView, lock: string): string {
  const [level = '', uuid = ''] = lock.split('/');
  const table =
    level === 'node' ? 'nodes' : level === 'group' ? 'groups' : level === 'network' ? 'networks' : null;
  const name = table && state.get(table, uuid)?.name;
  return name ? lock.replace(uuid, name) : lock;
}

/** Submitted by the repair decider. */
const isRepair = (job: Job): boolean => job.ops[0]?.input['skein_repair'] === true;

/** Ganeti's rule: the most urgent of its ops that have not ended. */
function priorityOf(job: Job): number {
  const open = job.ops.filter((op) => !isFinal(op.status)).map((op) => op.priority);
  return open.length > 0 ? Math.min(...open) : 0;
}
