/**
 * `gnt-cluster watcher pause`: beside a suspension of repair, which moves nothing, a tag of the cluster by which nothing is started
 * where it is either. Whoever pauses Ganeti's watcher counts on that while working on a guest's disks. Pure.
 */

/** Unix seconds follow. */
const pause_prefix = 'ganeti:watcher:pause:until:';

/** @param tags the cluster's. @param time in seconds */
export function isWatcherPaused(tags: readonly string[], time: number): boolean {
  return tags.some((tag) => tag.startsWith(pause_prefix) && Number(tag.slice(pause_prefix.length)) > time);
}
