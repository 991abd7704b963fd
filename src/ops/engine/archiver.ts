/** Archives jobs that ended long ago, as Ganeti's watcher does. */
import type { StateView } from '../../config/api.ts';
import { startTask } from '../../runtime/task.ts';
import type { OpsPorts } from '../types.ts';

/** The same delay as in Ganeti. */
export const archive_after_s = 6 * 3600;
const check_interval_ms = 10 * 60_000;

/** Returns the IDs of the jobs that ended at `before_s` or earlier and on which no unfinished job depends. */
export function endedBefore(state: StateView, before_s: number): readonly number[] {
  const needed = new Set<number>();
  const ended: number[] = [];
  for (const { id, depends, end_timestamp } of state.list('jobs')) {
    if (end_timestamp === null) for (const { job } of depends) needed.add(job);
    else if (end_timestamp <= before_s) ended.push(id);
  }
  return ended.filter((id) => !needed.has(id));
}

export type ArchiverDeps = Pick<
  OpsPorts,
  'state' | 'propose' | 'now_ms' | 'wall_s' | 'after' | 'log' | 'tasks'
>;

/** Starts the archiver, which runs on the leader for one term. Returns a function that stops it. */
export function startArchiver(deps: ArchiverDeps): () => void {
  /**
   * When this leader first saw that each job had ended. A job's own timestamp may come from a wrong clock.
   */
  let ended_ms: ReadonlyMap<number, number> = new Map();
  noteEnded();

  function noteEnded(): void {
    const ended = endedBefore(deps.state, Number.POSITIVE_INFINITY);
    ended_ms = new Map(ended.map((id) => [id, ended_ms.get(id) ?? deps.now_ms()]));
  }

  async function archiveOldJobs(): Promise<void> {
    const time = deps.wall_s();
    noteEnded();
    const jobs = [...ended_ms].flatMap(([id, at_ms]) =>
      deps.now_ms() - at_ms >= archive_after_s * 1000 ? id : [],
    );
    if (jobs.length > 0) await deps.propose({ type: 'job-archive', time, jobs });
  }

  return startTask(deps, 'job-archiving', {
    every_ms: check_interval_ms,
    on_failure: ['info', 'cannot archive old jobs; retrying later'],
    run: archiveOldJobs,
  }).stop;
}
