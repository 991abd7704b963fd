import { jobKey } from '../../config/keys.ts';
import type { Job, LockRequest } from '../../config/model.ts';
import type { Opcode, OpError } from '../types.ts';
import { spareLocks } from './job-gate.ts';
import { type JobRunner, runJob } from './job-runner.ts';
import type { LockTable } from './locks.ts';
import { EngineStopped, failureOf } from './op-result.ts';
import type { QueueRules } from './queue-rules.ts';
import { createRepairSession } from './repair-session.ts';
import { messageOf, type Session } from './session.ts';
import { isRepair, isUrgentRepair } from './urgent-repairs.ts';

/** The objects that the parts of the job scheduler share. They are created again for each leader term. */
export interface SchedulerParts {
  readonly session: Session;
  readonly opcodes: ReadonlyMap<string, Opcode<unknown>>;
  readonly locks: LockTable;
  readonly rules: QueueRules;
}

export interface RunningJobs {
  readonly runners: ReadonlyMap<number, JobRunner>;
  /** The last progress message of each job. An entry is removed when its job ends. */
  readonly doing: Map<number, string>;
  /**
   * Starts or resumes a job.
   * @param reject If not null, the job does not run and fails with this error.
   */
  run(job: Job, held: readonly LockRequest[], reject: OpError | null): void;
  /** Returns the number of running jobs that count against `max_running_jobs`. */
  ordinary(): number;
  repairs(): number;
  urgentRepairs(): number;
  /** Releases some of a job's locks. Rejects if the proposal fails. */
  unlock(id: number, names: readonly string[]): Promise<void>;
  /** Releases the locks that running jobs no longer need. */
  releaseSpareLocks(): void;
}

export const waitsForJobs = (opcodes: SchedulerParts['opcodes'], job: Job): boolean =>
  opcodes.get(job.ops[0]?.input.OP_ID ?? '')?.waits_for_jobs === true;

/** @param onFreed called when a job has ended or given up locks */
export function createRunningJobs(
  { session, opcodes, locks, rules }: SchedulerParts,
  onFreed: () => void,
): RunningJobs {
  const { ports } = session;
  const runners = new Map<number, JobRunner>();
  const repairs = new Set<number>();
  const urgent = new Set<number>();
  /** The jobs that wait for child jobs. */
  const parents = new Set<number>();
  /** The jobs for which the release of unneeded locks has already been proposed. */
  const unlocked = new Set<number>();
  const doing = new Map<number, string>();
  const repair_session = createRepairSession(session, () => urgent.size);

  function run(job: Job, held: readonly LockRequest[], reject: OpError | null): void {
    ports.placement.forget(job.id);
    if (isUrgentRepair(job)) urgent.add(job.id);
    const runner = runJob(urgent.has(job.id) ? repair_session : session, opcodes, {
      job,
      locks: held,
      borrowLocks(names) {
        const refused = locks.borrow(job.id, names);
        onFreed();
        return refused;
      },
      reject,
    });
    runners.set(job.id, runner);
    if (isRepair(job)) repairs.add(job.id);
    else if (waitsForJobs(opcodes, job)) parents.add(job.id);
    const over = (): void => {
      runners.delete(job.id);
      repairs.delete(job.id);
      urgent.delete(job.id);
      parents.delete(job.id);
      unlocked.delete(job.id);
      doing.delete(job.id);
      rules.leave(job.id);
      locks.release(job.id);
      onFreed();
    };
    runner.ended.then(over, (error: unknown) => {
      // A runner should only reject because this session of the job engine has ended, for example with the
      // leader's term. The next session then resumes the job.
      if (error instanceof EngineStopped) return;
      ports.log('error', `job ${job.id}: ${JSON.stringify(failureOf(error).result)}`);
      session.halt(true, `job ${job.id} broke an invariant: ${messageOf(error)}`);
    });
  }

  /**
   * Records the release in the Raft log before the lock table changes. Otherwise the next leader could
   * restore a lock to this job that another job already holds.
   */
  async function unlock(id: number, names: readonly string[]): Promise<void> {
    await session.propose({ type: 'job-unlock', time: ports.wall_s(), job: id, locks: names });
    locks.drop(id, names);
    onFreed();
  }

  function releaseSpareLocks(): void {
    for (const id of runners.keys()) {
      const job = unlocked.has(id) ? undefined : ports.state.get('jobs', jobKey(id));
      // Skip jobs without locks. A job that is being rejected has none, and its ops may be impossible to
      // parse.
      const spare = job?.locks.length ? spareLocks(opcodes, job, ports.state) : [];
      if (spare.length === 0) continue;
      unlocked.add(id);
      unlock(id, spare).catch((error: unknown) => {
        if (!(error instanceof EngineStopped))
          ports.log('warn', `job ${id} cannot release its spare locks: ${messageOf(error)}`);
      });
    }
  }

  return {
    runners,
    doing,
    run,
    ordinary: () => runners.size - repairs.size - parents.size,
    repairs: () => repairs.size,
    urgentRepairs: () => urgent.size,
    unlock,
    releaseSpareLocks,
  };
}
