/** Pure functions that extract from error messages why a secondary replica could not be written. */

import { fieldsOf } from '../../../errors/error-info.ts';
import { nbdErrorIn } from '../../../errors/released-messages.ts';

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
 * Returns the secondary's write error, or '' if there was none.
 * @param reason Why the last connection that forwarded writes to the secondary has ended.
 */
export function writeProblem(reason: string): string {
  const code = nbdErrorIn(reason);
  return code === undefined ? '' : (errors.get(Number(code)) ?? `error ${code}`);
}

const errors_by_problem: Readonly<Record<string, number>> = { 'read-only': 1, 'io-error': 5, 'no-space': 28 };

/**
 * Returns the storage error for which the secondary node refused to accept writes, or '' for any other
 * failure.
 */
export function followProblem(error: Error): string {
  const problem = fieldsOf(error, 'replica-unwritable')?.problem ?? '';
  return errors.get(errors_by_problem[problem] ?? 0) ?? '';
}
