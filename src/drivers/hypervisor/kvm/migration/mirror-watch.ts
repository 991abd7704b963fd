/**
 * Distinguishes a disk copy that has stalled from a copy that is only waiting for slow storage on the target.
 */

import { steadyMs } from '../../../process/steady-clock.ts';
import type { MirrorsState } from './migration-disks.ts';

/**
 * How long a copy may go without progress. It is generous, because QEMU sends up to 16 MiB at a time and the
 * guest keeps running meanwhile.
 */
const stalled_ms = 30_000;
/**
 * How long the target may take to flush. Its page cache may hold a fifth of its memory. This time is enough
 * for 100 GiB at 30 MiB/s.
 */
const storage_timeout_ms = 3_600_000;

export class MirrorWatch {
  readonly #probe: () => Promise<void>;
  #last: MirrorsState | undefined;
  #changed_at_ms = 0;
  #alive_at_ms = 0;

  /** @param probe rejects if the target cannot be reached */
  constructor(probe: () => Promise<void>) {
    this.#probe = probe;
  }

  /** Returns the reason to give up the copy, or null if it should continue. */
  async problem(state: MirrorsState): Promise<string | null> {
    const now_ms = steadyMs();
    if (state.done_bytes !== this.#last?.done_bytes || state.awaits_storage !== this.#last.awaits_storage) {
      this.#changed_at_ms = now_ms;
      this.#alive_at_ms = now_ms;
    }
    this.#last = state;
    if (now_ms - this.#alive_at_ms <= stalled_ms) return null;
    if (!state.awaits_storage) return `no disk data could be sent for ${stalled_ms / 1000} s`;
    if (now_ms - this.#changed_at_ms > storage_timeout_ms)
      return `the target node's storage has not finished writing after ${storage_timeout_ms / 1000} s`;
    this.#alive_at_ms = now_ms;
    return await this.#probe().then(
      () => null,
      (error: Error) => error.message,
    );
  }
}
