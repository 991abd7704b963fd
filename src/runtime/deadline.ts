/**
 * An abort signal that fires after a timeout on the given clock. Its creator must always clear it. Abort
 * reasons are strings, here and in the network code, because creating an Error would be most of the cost of
 * an abandoned call.
 */
import type { Env } from './env.ts';

export interface Deadline {
  readonly signal: AbortSignal;
  abort(): void;
  /** Cancels the timeout. The signal can still be aborted. */
  clear(): void;
}

export function deadlineSignal(env: Pick<Env, 'after'>, timeout_ms: number): Deadline {
  const controller = new AbortController();
  const clear = env.after(timeout_ms, () => controller.abort('timed out'));
  return {
    signal: controller.signal,
    clear,
    abort: () => {
      clear();
      controller.abort('canceled');
    },
  };
}
