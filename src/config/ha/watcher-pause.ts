/**
 * `gnt-cluster watcher pause`: beside a suspension of repair, which moves nothing, a tag of the cluster by
 * which nothing is started where it is either. Whoever pauses Ganeti's watcher counts on that while working
 * on a guest's disks. Pure.
 */
import type { OpInput } from '../model.ts';
import { suspend_tag } from './protected.ts';

/** Unix seconds follow. */
const pause_prefix = 'ganeti:watcher:pause:until:';

/** When the pause ends, in Unix seconds as `time` is; null: there is none now. @param tags the cluster's */
export function pausedUntil(tags: readonly string[], time: number): number | null {
  const ends = tags
    .filter((tag) => tag.startsWith(pause_prefix))
    .map((tag) => Number(tag.slice(pause_prefix.length)))
    .filter((end) => Number.isFinite(end) && end > time);
  return ends.length === 0 ? null : Math.max(...ends);
}

/** As {@link pausedUntil}. */
export const isWatcherPaused = (tags: readonly string[], time: number): boolean =>
  pausedUntil(tags, time) !== null;

/** Whether it only pauses or continues. Ganeti needs no queue for that, so a drained one lets it through. */
export function isPauseOp({ OP_ID, kind, tags }: OpInput): boolean {
  return (
    (OP_ID === 'OP_TAGS_SET' || OP_ID === 'OP_TAGS_DEL') &&
    kind === 'cluster' &&
    Array.isArray(tags) &&
    tags.every((tag) => [`${suspend_tag}:`, pause_prefix].some((prefix) => `${tag}:`.startsWith(prefix)))
  );
}
