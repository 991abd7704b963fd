/**
 * An abort signal with a time limit on the clock handed in. Always cleared by whoever made it. Reasons are texts here and in all
 * of the mesh: an error of its own for each would be most of what a call that nobody waits for any more costs.
 */
import type { Env } from './env.ts';

export interface Deadline {
  readonly signal: AbortSignal;
  abort(): void;
  /** Stops the clock; the signal can still be aborted. */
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
