/** Connects a long copy to its job step: it reports the progress, limits the rate and cancels the copy. */

import { clusterParameter } from '../../../config/cluster/cluster-parameters.ts';
import type { LoopControl, Work } from '../../../drivers/storage/copy/visit-chunks.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';

type Env = ActionWorld['env'];

/** The first seconds of a copy say little about its speed. */
const least_estimate_ms = 2_000;

/**
 * Returns a function that waits as long as the given bytes may take. A stall earns no burst afterwards.
 * @param bytesPerSecond Returns the current limit, or 0 if there is none.
 */
export function pacer(env: Env, bytesPerSecond: () => number): (bytes: number) => Promise<void> {
  let due_ms = env.now_ms();
  return async (bytes) => {
    const [now_ms, rate] = [env.now_ms(), bytesPerSecond()];
    due_ms = rate === 0 ? now_ms : Math.max(now_ms, due_ms + (1000 * bytes) / rate);
    if (due_ms > now_ms) await sleep(env, due_ms - now_ms);
  };
}

/** Returns the cluster's limit for each copy in bytes per second, or 0 if there is none. */
export const copyRate = (state: ActionWorld['state']): number =>
  clusterParameter(clusterOf(state), 'copy_rate') * bytes_per_mib;

export type Report = (text: string, done: number, total: number | null, work?: Work) => void;

/**
 * Returns a function that reports progress with the time that is left. Another text begins another estimate.
 * @param first_text The text of a phase that begins now, with nothing done.
 */
export function reporter(
  env: Pick<Env, 'now_ms'>,
  ctx: Pick<ActionContext, 'progress'>,
  first_text?: string,
): Report {
  let phase = { text: first_text, begun_ms: env.now_ms(), from_bytes: 0 };
  return (text, done, total, work) => {
    const done_bytes = work?.done_bytes ?? done;
    // A copy that resumes has not done its first bytes in this time.
    if (phase.text !== text) phase = { text, begun_ms: env.now_ms(), from_bytes: done_bytes };
    const [elapsed_ms, new_bytes] = [env.now_ms() - phase.begun_ms, done_bytes - phase.from_bytes];
    const left_bytes = work?.left_bytes ?? (total === null ? null : Math.max(0, total - done));
    const is_known = elapsed_ms >= least_estimate_ms && new_bytes > 0 && left_bytes !== null;
    const eta_s = is_known ? Math.ceil((elapsed_ms * left_bytes) / new_bytes / 1000) : null;
    ctx.progress({ text, done, total, unit: 'bytes', eta_s });
  };
}

/**
 * Returns the control of one copy, which begins now.
 * @param total The size of the disk in bytes.
 * @param rate_mib_s Replaces the cluster's limit, which is read again for each chunk.
 */
export function copying(
  { env, state }: Pick<ActionWorld, 'env' | 'state'>,
  ctx: ActionContext,
  text: string,
  total: number,
  rate_mib_s?: number,
): LoopControl & { readonly signal: AbortSignal } {
  const report = reporter(env, ctx, text);
  return {
    signal: ctx.signal,
    pace: pacer(env, () => (rate_mib_s === undefined ? copyRate(state) : rate_mib_s * bytes_per_mib)),
    waiting: (what) =>
      ctx.progress({ text: `waiting for ${what}`, done: null, total: null, unit: '', eta_s: null }),
    progress(done, work) {
      ctx.signal.throwIfAborted();
      report(text, done, total, work);
    },
  };
}
