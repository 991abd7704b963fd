/** Ends a step whose storage hangs, without waiting for the calls that hang. */
import type { Env } from '../../../runtime/env.ts';
import type { ActionContext } from '../../base/steps/types.ts';

/**
 * `work` calls `allow` with the time that may pass until each next report of progress. If that runs out, its
 * signal is aborted, and it must clean up after itself when the storage answers again.
 */
export function unlessStalled<T>(
  { after }: Pick<Env, 'after'>,
  step: ActionContext,
  work: (ctx: ActionContext, allow: (limit_ms: number) => void) => Promise<T>,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const stalled = new AbortController();
    let cancel: () => void = () => undefined;
    let allowed_ms = 0;
    function allow(limit_ms: number): void {
      allowed_ms = limit_ms;
      cancel();
      cancel = after(limit_ms, () => {
        stalled.abort(new Error(`the storage made no progress for ${Math.round(limit_ms / 1000)} s`));
        reject(stalled.signal.reason);
      });
    }
    const ctx: ActionContext = {
      signal: AbortSignal.any([step.signal, stalled.signal]),
      progress(progress) {
        allow(allowed_ms);
        step.progress(progress);
      },
    };
    void work(ctx, allow)
      .then(resolve, reject)
      .finally(() => cancel());
  });
}
