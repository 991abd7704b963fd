/** Jobs that ended long ago leave the queue by themselves, as Ganeti's watcher has them do. */
import type { StateView } from '../../config/api.ts';
import type { OpsPorts } from '../types.ts';

/** Ganeti's. */
export const archive_after_s = 6 * 3600;
const look_every_ms = 10 * 60_000;

/** Ids of those that ended at `before_s` or earlier, and on which no other waits. */
export function endedBefore(state: StateView, before_s: number): readonly number[] {
  const needed = new Set<number>();
  const ended: number[] = [];
  for (const { id, depends, end_timestamp } of state.list('jobs')) {
    if (end_timestamp === null) for (const { job } of depends) needed.add(job);
    else if (end_timestamp <= before_s) ended.push(id);
  }
  return ended.filter((id) => !needed.has(id));
}

export type ArchiverDeps = Pick<OpsPorts, 'state' | 'propose' | 'wall_s' | 'after' | 'log'>;

/** On the leader, for one term. To what ends it. */
export function startArchiver(deps: ArchiverDeps): () => void {
  let cancel = deps.after(look_every_ms, look);
  let stopped = false;

  function look(): void {
    const time = deps.wall_s();
    const jobs = endedBefore(deps.state, time - archive_after_s);
    const done = jobs.length === 0 ? Promise.resolve() : deps.propose({ type: 'job-archive', time, jobs });
    done
      .catch((error: Error) =>
        deps.log('info', 'cannot archive old jobs; retrying later', { error: error.message }),
      )
      .finally(() => {
        if (!stopped) cancel = deps.after(look_every_ms, look);
      });
  }

  return () => {
    stopped = true;
    cancel();
  };
}
