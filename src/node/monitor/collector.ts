/** Guards a source of figures that may hang or fail. */
import type { Env } from '../host/env.ts';
import { within } from '../host/within.ts';

/** Longer than a hypervisor waits for one guest, and shorter than a node waits for another. */
const patience_ms = 1_000;

/**
 * Wraps `read`, so that it resolves with null instead of failing or taking long. While a reading hangs, no other one is
 * started and nobody waits.
 */
export function guardCollector<T>(
  env: Pick<Env, 'after' | 'log'>,
  name: string,
  read: () => Promise<T>,
): () => Promise<T | null> {
  let reading = false;
  let warned = false;
  return async () => {
    if (reading) return null;
    reading = true;
    const done = Promise.try(read).finally(() => {
      reading = false;
    });
    try {
      const value = await within(env.after, done, patience_ms, 'the reading');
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
