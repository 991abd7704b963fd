/** Fails a job step whose storage hangs, without waiting for the hanging calls to return. */
import type { Env } from '../../../runtime/env.ts';
import type { ActionContext } from '../../base/steps/types.ts';

/**
 * `work` calls `allow` to set the maximum time between two progress reports. If that time passes without a
 * report, the result rejects and the signal of `work` is aborted. `work` must then clean up after itself when
 * the storage responds again.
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
