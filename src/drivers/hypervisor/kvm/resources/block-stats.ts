/**
 * The disk counters of QEMU guests. They come from a monitor socket that nothing else uses, so a query never
 * occupies the monitor that pauses or migrates a guest. The connection stays open, and a guest has at most
 * one query outstanding.
 */
import type { GuestSpec } from '../../types.ts';
import type { DiskCounters } from '../../usage-types.ts';
import { deviceId, diskNames } from '../hardware/guest-devices.ts';
import { connectQmp, type QmpClient } from '../qmp.ts';

/** How long a sample waits for QEMU. After that, the sample is taken without the guest's disk counters. */
const sample_timeout_ms = 500;
/**
 * How long a query may stay unanswered. After that, the connection is closed and the next sample opens a new
 * one.
 */
const give_up_ms = 60_000;

interface BlockStats {
  /** The device's path in QEMU, which contains its ID. */
  readonly qdev?: unknown;
  readonly stats?: Readonly<Record<string, unknown>>;
}

/** Reads the answer to `query-blockstats`. QEMU runs without privileges, so its answer is not trusted. */
export function diskCounters(answer: unknown, disks: GuestSpec['disks']): readonly DiskCounters[] {
  const devices = Array.isArray(answer) ? (answer as readonly (BlockStats | null)[]) : [];
  return diskNames(disks.filter(({ role }) => !role)).flatMap((name, index) => {
    const id = deviceId(name);
    const stats = devices.find(
      (one) => typeof one?.qdev === 'string' && one.qdev.split('/').includes(id),
    )?.stats;
    if (!stats) return [];
    const count = (key: string): number => {
      const value = stats[key];
      return typeof value === 'number' && value >= 0 && value <= 2 ** 64 ? value : 0;
    };
    const requests = {
      reads: count('rd_operations'),
      writes: count('wr_operations'),
      flushes: count('flush_operations'),
      read_s: count('rd_total_time_ns') / 1e9,
      write_s: count('wr_total_time_ns') / 1e9,
      flush_s: count('flush_total_time_ns') / 1e9,
    };
    return [
      { disk: String(index), read_bytes: count('rd_bytes'), written_bytes: count('wr_bytes'), requests },
    ];
  });
}

export class StatsMonitor {
  readonly #path: string;
  #client: QmpClient | null = null;
  #waiting = false;
  #closed = false;

  constructor(path: string) {
    this.#path = path;
  }

  async #ask(): Promise<unknown> {
    this.#waiting = true;
    try {
      this.#client ??= await connectQmp(this.#path, { timeout_ms: give_up_ms });
      if (this.#closed) this.#client.close();
      return await this.#client.execute('query-blockstats', undefined, give_up_ms);
    } catch {
      this.#client?.close();
      this.#client = null;
      return null;
    } finally {
      this.#waiting = false;
    }
  }

  /** Resolves with null if QEMU does not answer soon. It never rejects. */
  blockStats(): Promise<unknown> {
    if (this.#waiting) return Promise.resolve(null);
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, sample_timeout_ms, null);
      void this.#ask()
        .then(resolve)
        .finally(() => clearTimeout(timer));
    });
  }

  close(): void {
    this.#closed = true;
    this.#client?.close();
  }
}
