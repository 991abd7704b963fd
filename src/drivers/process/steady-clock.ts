/**
 * Whole milliseconds for timeouts. Unlike `Date.now`, it does not jump when the wall clock is set, which
 * would end a wait at once or make it last for years. It means nothing to another process.
 */
export function steadyMs(): number {
  return Math.floor(performance.timeOrigin + performance.now());
}
