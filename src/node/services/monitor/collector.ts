/** Wrappers for sources of figures that may hang, fail or be expensive. */
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { within } from '../../../runtime/within.ts';

/** Longer than a hypervisor waits for one guest, and shorter than a node waits for another. */
const default_patience_ms = 1_000;

/**
 * Wraps `read`, so that it resolves with null instead of failing or taking long. While a reading hangs, no
 * other one is started and nobody waits.
 */
export function guardCollector<T>(
  env: Pick<Env, 'after' | 'log'>,
  name: string,
  read: () => Promise<T>,
  patience_ms = default_patience_ms,
): () => Promise<T | null> {
  const readings = createQueue();
  let warned = false;
  return async () => {
    if (readings.size() > 0) return null;
    try {
      const value = await within(env.after, readings.take(read), patience_ms, 'the reading');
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
