/**
 * A pure function that chooses which instances resync their secondary replicas now. If all did at once, they
 * would slow down each other and the guests. A resync that has begun continues, and the others follow by
 * priority. One with little to copy never waits.
 */

/** At most this many instances of one host begin a long resync at a time. */
export const most_at_a_time = 2;
const quick_bytes = 64 << 20;

export interface OutOfSyncInstance {
  readonly instance: string;
  readonly priority: number;
  readonly begun: boolean;
  /** The number of bytes that are left to copy, or null if it is not known yet. */
  readonly left_bytes: number | null;
}

export function whoseTurn(behind: readonly OutOfSyncInstance[]): ReadonlySet<string> {
  const quick = behind.filter(({ left_bytes }) => left_bytes !== null && left_bytes <= quick_bytes);
  const long = behind
    .filter((one) => !quick.includes(one))
    .sort(
      (a, b) =>
        Number(b.begun) - Number(a.begun) || b.priority - a.priority || (a.instance < b.instance ? -1 : 1),
    );
  const turns = [...quick, ...long.filter(({ begun }, at) => begun || at < most_at_a_time)];
  return new Set(turns.map(({ instance }) => instance));
}
