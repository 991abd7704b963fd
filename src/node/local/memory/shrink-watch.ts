/**
 * Detects that shrinking by a balloon has stalled. Balloons need minutes to free hundreds of GiB, so a wait
 * for them times out only when they stop making progress.
 */

/** The minimum progress per period. Freeing less than this does not extend the wait. */
const step_mib = 1024;

/** Returns a function that takes the present size, and tells whether the wait should be given up. */
export function watchShrinking(nowMs: () => number, period_ms: number): (size_mib: number) => boolean {
  let [mark_mib, marked_ms] = [Infinity, 0];
  return (size_mib) => {
    if (size_mib <= mark_mib - step_mib) [mark_mib, marked_ms] = [size_mib, nowMs()];
    return nowMs() - marked_ms > period_ms;
  };
}
