import type { Env } from './env.ts';

/**
 * Resolves after the delay, or as soon as the signal is aborted. It never rejects, so the caller must check
 * the signal.
 */
export function sleep(env: Pick<Env, 'after'>, delay_ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const wake = (): void => {
      signal?.removeEventListener('abort', abort);
      resolve();
    };
    const abort = (): void => {
      cancel();
      wake();
    };
    signal?.addEventListener('abort', abort);
    const cancel = env.after(delay_ms, wake);
  });
}
