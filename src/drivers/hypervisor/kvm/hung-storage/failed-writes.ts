/** Detects that a disk answers all writes with errors (docs/internals/hung-storage.md). */
import { storageHang } from '../../storage-hangs.ts';
import type { GuestDisk } from '../../types.ts';
import { diskName } from '../hardware/guest-devices.ts';
import { countersOf } from '../resources/block-stats.ts';

const sample_ms = 5_000;
/** They are judged separately, because the host's cache may take writes that can never be flushed. */
const kinds = ['wr', 'flush'] as const;

interface Sample {
  readonly done: number;
  readonly failed: number;
  /** The failed requests of all kinds. */
  readonly errors: number;
  /** Whether the last request may have failed. The order of requests between two samples is unknown. */
  readonly is_suspect: boolean;
  readonly failing_since_ms: number | undefined;
}

/** A mirror handles the errors of its replicas itself. */
const isWatched = ({ mirror, mode, role }: GuestDisk): boolean => !mirror && !role && mode === 'rw';

export class FailedWrites {
  #samples = new Map<string, Sample>();
  #sampled_ms = Number.NEGATIVE_INFINITY;

  /** A failing disk is sampled at every opportunity, so that a guest that has recovered is not restarted. */
  isDue(now_ms: number, disks: readonly GuestDisk[]): boolean {
    return this.is_failing || (now_ms - this.#sampled_ms >= sample_ms && disks.some(isWatched));
  }

  /** @param answer The answer to `query-blockstats`. */
  sample(now_ms: number, disks: readonly GuestDisk[], answer: unknown): void {
    const samples = new Map<string, Sample>();
    for (const [index, disk] of disks.entries()) {
      const count = isWatched(disk) && countersOf(answer, diskName(disks, index));
      if (!count) continue;
      const errors = ['rd', ...kinds].reduce((sum, kind) => sum + count(`failed_${kind}_operations`), 0);
      for (const kind of kinds) {
        const key = `${disk.uuid} ${kind}`;
        const before = this.#samples.get(key);
        const [done, failed] = [count(`${kind}_operations`), count(`failed_${kind}_operations`)];
        const idle = before?.done === done ? before : undefined;
        // The errors in the first sample may be months old.
        const is_suspect = failed > (before?.failed ?? failed) || idle?.is_suspect === true;
        const has_failed = idle !== undefined && is_suspect && errors > idle.errors;
        const failing_since_ms = idle?.failing_since_ms ?? (has_failed ? now_ms : undefined);
        samples.set(key, { done, failed, errors, is_suspect, failing_since_ms });
      }
    }
    this.#samples = samples;
    this.#sampled_ms = now_ms;
  }

  /** Whether a disk has been failing for as long as a request may wait before the guest is reported. */
  get is_failing(): boolean {
    return [...this.#samples.values()].some(({ failing_since_ms = this.#sampled_ms }) =>
      storageHang(this.#sampled_ms - failing_since_ms),
    );
  }
}
