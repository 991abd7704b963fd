/**
 * Orders backups by age, allowing for the fact that the clock of any host may have been wrong. The functions
 * have no side effects.
 */

/** One hour is far more than the clocks of healthy hosts differ. */
const tolerance_s = 3_600;

/**
 * Whether `time` is later than `limit_s` (usually the current time) by more than normal clock differences
 * explain.
 */
export const isDatedAhead = (time: number, limit_s: number): boolean => time > limit_s + tolerance_s;

export interface PlacedBackup {
  readonly time: number;
  /**
   * The cluster that created the backup, and its Raft log index at that moment. Earlier releases did not
   * record this.
   */
  readonly log?: { readonly cluster_uuid: string; readonly index: number };
}

function isLater(a: PlacedBackup, b: PlacedBackup, now_s: number): boolean {
  if (a.log && a.log.cluster_uuid === b.log?.cluster_uuid && a.log.index !== b.log.index)
    return a.log.index > b.log.index;
  const is_ahead = isDatedAhead(a.time, now_s);
  return is_ahead === isDatedAhead(b.time, now_s) ? a.time > b.time : !is_ahead;
}

/**
 * Merges the backup lists of several folders or targets, and keeps the order within each list. All lists are
 * oldest first.
 * @param now_s The current time. If two backups can only be compared by date, a backup dated in the future
 * counts as the older one. Code that deletes backups must not rely on this rule.
 */
export function mergeInOrder<T extends PlacedBackup>(
  lists: readonly (readonly T[])[],
  now_s = Infinity,
): readonly T[] {
  const left = lists.map((list) => [...list]);
  const merged: T[] = [];
  for (;;) {
    const open = left.filter(({ length }) => length > 0);
    if (open.length === 0) return merged.reverse();
    merged.push(open.reduce((a, b) => (isLater(a.at(-1)!, b.at(-1)!, now_s) ? a : b)).pop()!);
  }
}
