/** Pure functions that extract from error messages why a secondary replica could not be written. */

/**
 * The keys are the error numbers of the NBD protocol, into which the secondary's host translates its own
 * errors.
 */
const errors: ReadonlyMap<number, string> = new Map([
  [1, 'its file system is read-only'],
  [5, 'input/output error'],
  [28, 'no space left on device'],
]);

/**
 * Returns the secondary's write error, given why the disk gate's last connection ended, or '' for any other
 * reason.
 */
export function writeProblem(reason: string): string {
  const [, code] = /the export answered error (\d+)/.exec(reason) ?? [];
  return code === undefined ? '' : (errors.get(Number(code)) ?? `error ${code}`);
}

/**
 * Returns the storage error for which the secondary node refused to accept writes, or '' for any other
 * failure. The messages come from free-space.ts and settle.ts of the mirror driver.
 */
export function followProblem(message: string): string {
  if (/no room for "|cannot be written: .*no space left/is.test(message)) return errors.get(28)!;
  if (/cannot be written: .*read-only/is.test(message)) return errors.get(1)!;
  return /cannot be written: .*(input\/output|i\/o) error/is.test(message) ? errors.get(5)! : '';
}
