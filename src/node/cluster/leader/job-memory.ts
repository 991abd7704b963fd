/**
 * Limits the memory that jobs take, because every node keeps all jobs in memory. The state machine limits
 * only their number, which is enough for ordinary jobs. In addition, the leader refuses large jobs while too
 * many are unfinished, and archives large finished jobs early.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';
import { endedBefore } from '../../../ops/engine/archiver.ts';
import type { SubmittedJob } from '../../../ops/engine/submission.ts';
import type { Env } from '../../../runtime/env.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { sizeOf } from '../../base/api/paced.ts';
import type { ChangesHandler } from '../../base/store/machine.ts';
import { CommandRefused } from './command-refused.ts';

/** The limits, to which only large jobs count. docs/reference/limits.md lists them for users. */
export const job_memory_limits = {
  /** A job above this size counts as large. */
  ordinary_bytes: 16 * 1024,
  unfinished_bytes: 32 * bytes_per_mib,
  unfinished_of_projects_bytes: 16 * bytes_per_mib,
  unfinished_of_project_bytes: 4 * bytes_per_mib,
  finished_bytes: 24 * bytes_per_mib,
} as const;

const { ordinary_bytes, finished_bytes } = job_memory_limits;
/** The size of the finished jobs is checked again each time that large jobs of this total size have ended. */
const trim_every_bytes = 2 * bytes_per_mib;

/** The size of the fields that the state adds to each submitted opcode. */
const op_record_bytes = 180;

type AnyJob = Job | SubmittedJob;

const sizes = new WeakMap<AnyJob, number>();

/** Returns the size of a large job in bytes, or 0 for an ordinary job. */
function largeSize(job: AnyJob): number {
  let size = sizes.get(job);
  if (size === undefined) {
    size = sizeOf(job) + ('id' in job ? 0 : job.ops.length * op_record_bytes);
    sizes.set(job, size);
  }
  return size > ordinary_bytes ? size : 0;
}

const totalOf = (jobs: readonly AnyJob[]): number => jobs.reduce((sum, job) => sum + largeSize(job), 0);

/**
 * @throws CommandRefused `full` if the submitted jobs are large and, together with the unfinished jobs, would
 * exceed a limit.
 */
export function checkJobMemory(state: StateView, submitted: readonly SubmittedJob[]): void {
  const large = submitted.filter((job) => largeSize(job) > 0);
  if (large.length === 0) return;
  const open = state.find('jobs', 'open');
  function check(whose: string, limit_bytes: number, counts: (job: AnyJob) => boolean): void {
    const [used, wanted] = [totalOf(open.filter(counts)), totalOf(large.filter(counts))];
    if (used === 0 || wanted === 0 || used + wanted <= limit_bytes) return;
    throw new CommandRefused(
      'full',
      `the unfinished jobs of ${whose} would take more than ${limit_bytes / bytes_per_mib} MiB; try again when some have ended`,
    );
  }
  const limits = job_memory_limits;
  for (const project of new Set(large.flatMap((job) => job.project ?? [])))
    check('this project', limits.unfinished_of_project_bytes, (job) => job.project === project);
  check('all projects', limits.unfinished_of_projects_bytes, (job) => job.project !== undefined);
  check('the cluster', limits.unfinished_bytes, () => true);
}

/**
 * Returns the IDs of the large finished jobs to archive, because more recently finished jobs already fill the
 * limit.
 */
export function surplusJobs(state: StateView): readonly number[] {
  const open = new Set(state.find('jobs', 'open').map(({ id }) => id));
  // A job must stay while its parent job runs, because the parent reads its result (child-jobs.ts).
  const hasOpenParent = ({ request_id }: Job): boolean =>
    open.has(Number(/^job-(\d+)-/.exec(request_id)?.[1]));
  const newest_first = endedBefore(state, Number.POSITIVE_INFINITY)
    .map((id) => state.get('jobs', jobKey(id))!)
    .filter((job) => largeSize(job) > 0 && !hasOpenParent(job))
    .sort((a, b) => b.end_timestamp! - a.end_timestamp! || b.id - a.id);
  const surplus: number[] = [];
  let newer_bytes = 0;
  for (const job of newest_first) {
    if (newer_bytes >= finished_bytes) surplus.push(job.id);
    newer_bytes += largeSize(job);
  }
  return surplus;
}

export interface HistoryTrimmerDeps extends Pick<Env, 'after' | 'log' | 'wall_s'> {
  readonly state: StateView;
  propose(command: Command): Promise<unknown>;
}

/**
 * Returns a handler that archives large finished jobs when needed. The leader must call it for all changes of
 * the state.
 */
export function createHistoryTrimmer({
  state,
  propose,
  after,
  log,
  wall_s,
}: HistoryTrimmerDeps): ChangesHandler {
  let ended_bytes = 0;
  function trim(): void {
    const jobs = surplusJobs(state);
    if (jobs.length === 0) return;
    propose({ type: 'job-archive', time: wall_s(), jobs }).catch((error: Error) =>
      log('info', 'cannot archive large jobs; retrying later', { error: error.message }),
    );
  }
  return (_index, changes) => {
    for (const { table, value } of changes)
      if (table === 'jobs' && value !== null && (value as Job).end_timestamp !== null)
        ended_bytes += largeSize(value as Job);
    if (ended_bytes < trim_every_bytes) return;
    ended_bytes = 0;
    // Defer the proposal, because this handler is called while Raft entries are being applied.
    after(0, trim);
  };
}
