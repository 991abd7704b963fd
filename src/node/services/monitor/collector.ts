/** Wrappers for sources of monitoring data that may hang, fail or be expensive. */
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { within } from '../../../runtime/within.ts';

/**
 * The default timeout of a reading. It is longer than a hypervisor driver waits for one guest, and shorter
 * than a node waits for another node's answer.
 */
const default_timeout_ms = 1_000;

/**
 * Wraps `read`, so that it resolves with null instead of failing or taking long. While a reading is in
 * progress or hangs, further calls return null at once.
 */
export function guardCollector<T>(
  env: Pick<Env, 'after' | 'log'>,
  name: string,
  read: () => Promise<T>,
  timeout_ms = default_timeout_ms,
): () => Promise<T | null> {
  const readings = createQueue();
  let warned = false;
  return async () => {
    if (readings.size() > 0) return null;
    try {
      const value = await within(env.after, readings.take(read), timeout_ms, 'the reading');
      warned = false;
      return value;
    } catch (error) {
      if (!warned)
        env.log('warn', 'a collector has no data', { collector: name, error: (error as Error).message });
      warned = true;
      return null;
    }
  };
}

/** Wraps `read`, so that callers share a reading while it runs and for `cache_ms` after it. */
export function sharedFor<T>(
  env: Pick<Env, 'now_ms'>,
  cache_ms: number,
  read: () => Promise<T>,
): () => Promise<T> {
  let cached: Promise<T> | undefined;
  let until_ms = 0;
  return () => {
    if (cached === undefined || env.now_ms() >= until_ms) {
      until_ms = Number.POSITIVE_INFINITY;
      cached = read().finally(() => {
        until_ms = env.now_ms() + cache_ms;
      });
    }
    return cached;
  };
}
