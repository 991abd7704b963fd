/**
 * Which instances' second copies are brought up to date now: all at once would slow each other, and the guests. Pure.
 * What has begun goes on; then higher priority first; what is quickly done waits for nobody.
 */

/** Instances of one host, at a time. */
export const most_at_a_time = 2;
const quick_bytes = 64 << 20;

export interface BehindInstance {
  readonly instance: string;
  readonly priority: number;
  readonly begun: boolean;
  /** null: not known yet. */
  readonly left_bytes: number | null;
}

export function whoseTurn(behind: readonly BehindInstance[]): ReadonlySet<string> {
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
