/**
 * A timeout for work that has none of its own. The work is not canceled, so whatever it does late must be
 * harmless, or must be checked again.
 */

import { seconds } from '../text/quantities.ts';
import type { Env } from './env.ts';

/**
 * Settles as `act` does, or rejects after the timeout.
 *
 * @param what Names the work in the timeout's error, or creates that error.
 */
export function within<T>(
  after: Env['after'],
  act: Promise<T>,
  timeout_ms: number,
  what: string | (() => Error),
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = after(timeout_ms, () =>
      reject(typeof what === 'string' ? new Error(`${what} took more than ${seconds(timeout_ms)}`) : what()),
    );
    act.then(resolve, reject).finally(cancel);
  });
}
