/**
 * Returns a monotonic time in whole milliseconds, for timeouts. Unlike `Date.now`, it does not jump when the
 * wall clock is set, which would end a wait at once or make it last for years. Its values cannot be compared
 * with those of another process.
 */
export function steadyMs(): number {
  return Math.floor(performance.timeOrigin + performance.now());
}
