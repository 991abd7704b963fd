/**
 * Decides which jobs run during one session of the job engine, which lasts at most one leader term. The
 * scheduler is rebuilt from the replicated state for each session.
 */
import type { StateView } from '../../config/api.ts';
import { levelHasCommand } from '../../config/commands.ts';
import { cluster_key, jobKey, meta_key } from '../../config/keys.ts';
import { nodeLock } from '../opcodes/common/lookup.ts';
import { recordedChoices } from '../planning/choices.ts';
import type { JobWait, Opcode } from '../types.ts';
import { createInterruptions } from './interruptions.ts';
import { hasStarted, isFinal } from './job-runner.ts';
import { createLockTable } from './locks.ts';
import { createQueueRules } from './queue-rules.ts';
import { createRunningJobs, waitsForJobs } from './running-jobs.ts';
import type { Session } from './session.ts';
import { isRepair } from './urgent-repairs.ts';
import { createWaitingJobs, type Waiting } from './waiting-jobs.ts';

/** Ganeti's default. It applies if the cluster has no `max_running_jobs`. */
const default_max_running = 20;
/**
 * The default number of job slots for automatic repairs, which do not count against `max_running_jobs`. Jobs
 * that wait for a lost node must not delay the failover of that node's guests.
 */
export const repair_slots = 8;

/**
 * The pause after a costly round of matching job filters against waiting jobs. It lets writes to the Raft log
 * proceed, which need several short turns of the event loop.
 */
const filter_pause_ms = 50;

export interface Scheduler {
  readonly session: Session;
  /** The last progress message of each running job. */
  readonly doing: Map<number, string>;
  /**
   * Takes over the unfinished jobs. Those that had started get their locks back before any other job gets
   * one.
   */
  resume(): void;
  /** Catches up with the state: new jobs, cancellations, freed locks. */
  update(): void;
  /** Describes what a job is waiting for. Returns null if it is not waiting. */
  why(id: number): string | null;
  wait(id: number): JobWait;
}

/**
 * Returns whether a job waits for an exclusive node lock. Such a job blocks every job of that node's
 * instances.
 */
const wantsNode = ({ place, locks }: Waiting): boolean =>
  place === 'queue' && locks.some(({ name, exclusive }) => exclusive && name.startsWith('node/'));

/** @param wake Schedules a call of `update` in a later turn of the event loop. */
export function createScheduler(
  session: Session,
  opcodes: ReadonlyMap<string, Opcode<unknown>>,
  wake: () => void,
): Scheduler {
  const { state } = session.ports;
  const locks = createLockTable();
  const rules = createQueueRules(
    state,
    (job) => isRepair(job) || waitsForJobs(opcodes, job),
    (act) =>
      session.ports.after(filter_pause_ms, () => {
        act();
        wake();
      }),
  );
  const running = createRunningJobs({ session, opcodes, locks, rules }, wake);
  const waiting = createWaitingJobs({ session, opcodes, locks, rules }, running, wake);
  const interrupt = createInterruptions({ session, opcodes, locks, rules }, waiting.jobs, running);
  /** Jobs with a lower ID have already been seen. */
  let next_job = 1;

  function schedule(): void {
    waiting.advance();
    const cluster = state.get('cluster', cluster_key);
    const limit = cluster?.max_running_jobs ?? default_max_running;
    const most_repairs = cluster?.ha.max_repairs ?? repair_slots;
    const apart = (id: number): boolean => waiting.jobs.get(id)!.repair;
    const isUrgent = (id: number): boolean => waiting.jobs.get(id)!.urgent;
    for (let again = true; again;) {
      again = false;
      // Urgent repairs are counted separately. Repairs such as resyncs and migrations take long, and must not
      // use up the slots for guests that are down.
      for (const id of locks.grant(0, isUrgent, most_repairs - running.urgentRepairs()))
        if (!waiting.start(id)) again = true;
      for (const id of locks.grant(limit - running.ordinary(), apart, most_repairs - running.repairs()))
        if (!waiting.start(id)) again = true;
    }
    interrupt();
    const level = cluster?.feature_level ?? 1;
    const has_slot = running.ordinary() < limit;
    if (levelHasCommand(level, 'jobs-wait')) waiting.recordStatus(has_slot);
    if (levelHasCommand(level, 'job-unlock') && has_slot && waiting.jobs.values().some(wantsNode))
      running.releaseSpareLocks();
  }

  /**
   * Locks the nodes to which running jobs are about to give an instance. The former leader may only have lent
   * these locks, so the jobs' records lack them. An evacuation leaves the locks to its child jobs.
   */
  function lockChosenNodes(): void {
    for (const choice of recordedChoices(state)) {
      if (choice.kind !== 'move') continue;
      const { OP_ID } = state.get('jobs', jobKey(choice.job))!.ops[choice.op]!.input;
      if (!opcodes.get(OP_ID)?.waits_for_jobs) locks.borrow(choice.job, [nodeLock(choice.node, false).name]);
    }
  }

  return {
    session,
    doing: running.doing,
    resume() {
      next_job = state.get('meta', meta_key)?.next_job ?? 1;
      const unfinished = state.list('jobs').filter((job) => !isFinal(job.status));
      const started = unfinished.filter(hasStarted);
      rules.renew();
      for (const job of started) locks.retake(job.id, job.locks);
      lockChosenNodes();
      for (const job of started) rules.count(job);
      for (const job of started) running.run(job, job.locks, null);
      for (const job of unfinished) if (!hasStarted(job)) waiting.admit(job.id);
      schedule();
    },
    update() {
      const next = state.get('meta', meta_key)?.next_job ?? 1;
      for (let id = next_job; id < next; id++) waiting.admit(id);
      next_job = Math.max(next_job, next);
      for (const runner of running.runners.values()) runner.wake();
      session.changed();
      schedule();
    },
    wait(id) {
      const job = waiting.jobs.get(id);
      if (job?.place !== 'queue') return { blockers: [], is_queued: job?.is_rate_limited === true };
      const blockers = locks.blockers(id).map((blocker) => blocker.job);
      return { blockers, is_queued: blockers.length === 0 };
    },
    why(id) {
      const job = waiting.jobs.get(id);
      if (!job) return null;
      if (job.place === 'gate') return job.why;
      // Give no details if the job belongs to a project (a tenant), because the locks and the blocking jobs
      // may belong to another project.
      if (job.job.project !== undefined) return 'waits for other jobs to end';
      const blockers = locks.blockers(id);
      if (blockers.length === 0)
        return `waits for a free job slot: ${running.runners.size} running (max_running_jobs)`;
      const shown = blockers.slice(0, 5).map(({ job, lock }) => `${lockInWords(state, lock)} (job ${job})`);
      const more = blockers.length > shown.length ? ` and ${blockers.length - shown.length} more` : '';
      return `waits for ${shown.join(', ')}${more}`;
    },
  };
}

/** Replaces the UUID in the lock name of a node, group or network with the object's name, for messages. */
function lockInWords(state: StateView, lock: string): string {
  const [level = '', uuid = ''] = lock.split('/');
  const table =
    level === 'node' ? 'nodes' : level === 'group' ? 'groups' : level === 'network' ? 'networks' : null;
  const name = table && state.get(table, uuid)?.name;
  return name ? lock.replace(uuid, name) : lock;
}
