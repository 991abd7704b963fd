/** Values for the facts of a lease renewal that are read from storage, which may hang or fail. */
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { within } from '../../../runtime/within.ts';

/**
 * Wraps `read` so that it never rejects: the last value stands until there is a new one. One reading runs at
 * a time, and only the caller that starts it waits for it.
 * @param patience_ms undefined: `read` cannot hang, and is returned as it is
 */
export function lastKnown<A extends readonly unknown[], T>(
  env: Pick<Env, 'after' | 'log'>,
  patience_ms: number | undefined,
  what: string,
  first: NoInfer<T>,
  read: (...args: A) => Promise<T>,
): (...args: A) => Promise<T> {
  if (patience_ms === undefined) return read;
  let value = first;
  const readings = createQueue();
  let failed = false;
  return async (...args) => {
    if (readings.size() > 0) return value;
    const done = readings.take(async () => {
      value = await read(...args);
      failed = false;
    });
    await within(env.after, done, patience_ms, 'reading').catch((error: Error) => {
      if (!failed) env.log('warn', `cannot read ${what}`, { error: error.message });
      failed = true;
    });
    return value;
  };
}
