/**
 * Reads the cluster tag behind `gnt-cluster watcher pause`. Suspending repair only stops instances from being
 * moved. This additional tag also stops guests from being restarted on their own node. Administrators who
 * pause Ganeti's watcher rely on that while they work on a guest's disks. The functions have no side effects.
 */
import type { OpInput } from '../model.ts';
import { suspend_tag } from './protected.ts';

/** The tag continues with the end of the pause in Unix seconds. */
const pause_prefix = 'ganeti:watcher:pause:until:';

/**
 * Returns when the pause ends, or null if there is no pause at `time`. Both times are in Unix seconds.
 * @param tags The tags of the cluster.
 */
export function pausedUntil(tags: readonly string[], time: number): number | null {
  const ends = tags
    .filter((tag) => tag.startsWith(pause_prefix))
    .map((tag) => Number(tag.slice(pause_prefix.length)))
    .filter((end) => Number.isFinite(end) && end > time);
  return ends.length === 0 ? null : Math.max(...ends);
}

/** Whether the watcher is paused at `time`. The parameters are those of {@link pausedUntil}. */
export const isWatcherPaused = (tags: readonly string[], time: number): boolean =>
  pausedUntil(tags, time) !== null;

/**
 * Whether the opcode only pauses or resumes the watcher. Ganeti does that without a job, so such an opcode is
 * accepted even while the job queue is drained.
 */
export function isPauseOp({ OP_ID, kind, tags }: OpInput): boolean {
  return (
    (OP_ID === 'OP_TAGS_SET' || OP_ID === 'OP_TAGS_DEL') &&
    kind === 'cluster' &&
    Array.isArray(tags) &&
    tags.every((tag) => [`${suspend_tag}:`, pause_prefix].some((prefix) => `${tag}:`.startsWith(prefix)))
  );
}
