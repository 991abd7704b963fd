/** What the dates of backups are good for, given that the clock of any host may have been wrong. Pure. */

/** The clocks of working hosts differ by far less. */
const tolerance_s = 3_600;

/** Whether a time is later than another that it should not be later than, such as the present. */
export const isDatedAhead = (time: number, limit_s: number): boolean => time > limit_s + tolerance_s;

export interface PlacedBackup {
  readonly time: number;
  /** How far the Raft log of a cluster was when it made the backup. Earlier releases did not record that. */
  readonly log?: { readonly cluster_uuid: string; readonly index: number };
}

function isLater(a: PlacedBackup, b: PlacedBackup, now_s: number): boolean {
  if (a.log && a.log.cluster_uuid === b.log?.cluster_uuid && a.log.index !== b.log.index)
    return a.log.index > b.log.index;
  const is_ahead = isDatedAhead(a.time, now_s);
  return is_ahead === isDatedAhead(b.time, now_s) ? a.time > b.time : !is_ahead;
}

/**
 * Merges the backups of several folders or targets, and keeps the order of each. All lists are oldest first.
 * @param now_s where only dates can be compared, one in the future counts as older. No deletion may rely on
 * that.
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
