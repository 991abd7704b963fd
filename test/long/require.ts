/**
 * Ends a long test on a machine that cannot run it. A skipped test exits with 0, so `npm run test:long` would
 * report a success that it has not shown.
 */
export function requireNoObstacle(obstacle: string | false): void {
  if (obstacle) throw new Error(`This test ${obstacle}`);
}
