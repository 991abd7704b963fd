/** Runs the transfers of an instance's disks as one. */

import type { Wire } from './stream.ts';
import type { TransferOptions } from './types.ts';

/**
 * Runs `work` for all disks in parallel. If one fails, the others are aborted, and the call then rejects with
 * the first error.
 */
export async function together(
  count: number,
  options: TransferOptions,
  work: (at: number, signal: AbortSignal, moved: Wire['moved']) => Promise<void>,
): Promise<void> {
  const failing = new AbortController();
  const signal = AbortSignal.any([options.signal, failing.signal]);
  let done_bytes = 0;
  const moved: Wire['moved'] = async (passed_bytes, data_bytes) => {
    done_bytes += passed_bytes;
    options.progress(done_bytes);
    if (data_bytes > 0) await options.pace?.(data_bytes);
  };
  let first: unknown = null;
  await Promise.all(
    Array.from({ length: count }, async (_, at) => {
      try {
        await work(at, signal, moved);
      } catch (error) {
        first ??= error;
        failing.abort(error);
      }
    }),
  );
  if (first !== null) throw first;
}
