/**
 * A value that is slow to compute. Readers get the last one at once, and it costs nothing while nobody reads
 * it.
 */
import type { Env } from '../../../runtime/env.ts';

export interface BackgroundValue<T> {
  /**
   * The last value, or null if there is no usable one. It starts a new computation if the value is older than
   * that.
   */
  get(max_age_ms: number): T | null;
  /** Resolves when the computation that runs now has ended. It never rejects. */
  settled(): Promise<void>;
}

/** After this long without a computation, the last value says nothing about the present. */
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
