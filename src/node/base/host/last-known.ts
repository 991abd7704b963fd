/**
 * Caches measurements that a lease renewal reports, so that storage which hangs or fails cannot block the
 * renewal.
 */
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { within } from '../../../runtime/within.ts';

/**
 * Wraps `read` so that it never rejects. The wrapper returns the last known value until there is a new one.
 * Only one read runs at a time, and only the caller that starts it waits for it.
 * @param timeout_ms If undefined, `read` cannot hang and is returned unwrapped.
 */
export function lastKnown<A extends readonly unknown[], T>(
  env: Pick<Env, 'after' | 'log'>,
  timeout_ms: number | undefined,
  what: string,
  first: NoInfer<T>,
  read: (...args: A) => Promise<T>,
): (...args: A) => Promise<T> {
  if (timeout_ms === undefined) return read;
  let value = first;
  const readings = createQueue();
  let failed = false;
  return async (...args) => {
    if (readings.size() > 0) return value;
    const done = readings.take(async () => {
      value = await read(...args);
      failed = false;
    });
    await within(env.after, done, timeout_ms, 'reading').catch((error: Error) => {
      if (!failed) env.log('warn', `cannot read ${what}`, { error: error.message });
      failed = true;
    });
    return value;
  };
}
