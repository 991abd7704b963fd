/** What was wrong with a second copy that could not be written, by what the gate says of its last connection. Pure. */

/** NBD's numbers, to which the other host's own errors were translated. */
const errors: ReadonlyMap<number, string> = new Map([
  [1, 'its file system is read-only'],
  [5, 'input/output error'],
  [28, 'no space left on device'],
]);

/** '' unless the copy's host answered a write with an error. */
export function writeProblem(reason: string): string {
  const [, code] = /the export answered error (\d+)/.exec(reason) ?? [];
  return code === undefined ? '' : (errors.get(Number(code)) ?? `error ${code}`);
}

/** '' unless the copy's host does not follow since it cannot write the copy (free-space.ts and settle.ts of the driver). */
export function followProblem(message: string): string {
  if (/no room for "|cannot be written: .*no space left/is.test(message)) return errors.get(28)!;
  if (/cannot be written: .*read-only/is.test(message)) return errors.get(1)!;
  return /cannot be written: .*(input\/output|i\/o) error/is.test(message) ? errors.get(5)! : '';
}
