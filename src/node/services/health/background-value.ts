/**
 * Caches a value that is slow to compute. Readers get the last result at once and trigger a refresh in the
 * background. Nothing is computed while nobody reads the value.
 */
import type { Env } from '../../../runtime/env.ts';

export interface BackgroundValue<T> {
  /**
   * Returns the last value, or null if there is no usable one. Starts a new computation if the last one began
   * more than `max_age_ms` ago.
   */
  get(max_age_ms: number): T | null;
  /** Resolves when the computation that runs now has ended. It never rejects. */
  settled(): Promise<void>;
}

/** A value that is older than this is discarded. */
const expiry_ms = 30 * 60_000;

export function backgroundValue<T>(
  env: Pick<Env, 'now_ms' | 'log'>,
  what: string,
  compute: (last: T | null) => Promise<T>,
): BackgroundValue<T> {
  let last: { readonly value: T; readonly at_ms: number } | null = null;
  let began_ms = Number.NEGATIVE_INFINITY;
  let running: Promise<void> | null = null;

  async function refresh(): Promise<void> {
    began_ms = env.now_ms();
    try {
      last = { value: await compute(last?.value ?? null), at_ms: env.now_ms() };
    } catch (error) {
      env.log('info', `cannot determine ${what}`, { error: (error as Error).message });
    }
  }

  return {
    get(max_age_ms) {
      if (last !== null && env.now_ms() - last.at_ms > expiry_ms) last = null;
      if (running === null && env.now_ms() - began_ms > max_age_ms)
        running = refresh().finally(() => {
          running = null;
        });
      return last?.value ?? null;
    },
    settled: async () => void (await running),
  };
}
