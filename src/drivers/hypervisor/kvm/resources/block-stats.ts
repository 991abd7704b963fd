/**
 * The disk counters of QEMU guests. They come from a monitor socket that is only for queries, so they never
 * occupy the monitor that pauses or migrates a guest. The connection stays open, and each user has at most
 * one query outstanding.
 */
import { existsSync } from 'node:fs';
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

/**
 * Returns a reader for one disk's counters in the answer to `query-blockstats`. QEMU runs without privileges,
 * so its answer is not trusted.
 */
export function countersOf(answer: unknown, disk_name: string): ((key: string) => number) | undefined {
  const devices = Array.isArray(answer) ? (answer as readonly (BlockStats | null)[]) : [];
  const id = deviceId(disk_name);
  const stats = devices.find(
    (one) => typeof one?.qdev === 'string' && one.qdev.split('/').includes(id),
  )?.stats;
  if (!stats) return undefined;
  return (key) => {
    const value = stats[key];
    return typeof value === 'number' && value >= 0 && value <= 2 ** 64 ? value : 0;
  };
}

export function diskCounters(answer: unknown, disks: GuestSpec['disks']): readonly DiskCounters[] {
  return diskNames(disks.filter(({ role }) => !role)).flatMap((name, index) => {
    const count = countersOf(answer, name);
    if (count === undefined) return [];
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

export type Execute = (command: string, args?: Readonly<Record<string, unknown>>) => Promise<unknown>;

export class StatsMonitor {
  readonly #path: string;
  #client: Promise<QmpClient> | null = null;
  #waiting = false;
  #closed = false;

  constructor(path: string) {
    this.#path = path;
  }

  /** Resolves with null if QEMU does not answer. It never rejects. */
  async ask<T>(query: (execute: Execute) => Promise<T>): Promise<T | null> {
    if (this.#closed) return null;
    this.#client ??= connectQmp(this.#path, { timeout_ms: give_up_ms });
    const connecting = this.#client;
    try {
      const client = await connecting;
      return await query((command, args) => client.execute(command, args, give_up_ms));
    } catch {
      if (this.#client === connecting) this.#disconnect();
      return null;
    }
  }

  #disconnect(): void {
    this.#client?.then((client) => client.close()).catch(() => undefined);
    this.#client = null;
  }

  /** Resolves with null if QEMU does not answer soon. It never rejects. */
  blockStats(): Promise<unknown> {
    if (this.#waiting) return Promise.resolve(null);
    this.#waiting = true;
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, sample_timeout_ms, null);
      void this.ask((execute) => execute('query-blockstats')).then((answer) => {
        this.#waiting = false;
        clearTimeout(timer);
        resolve(answer);
      });
    });
  }

  close(): void {
    this.#closed = true;
    this.#disconnect();
  }
}

/** The monitor of each QEMU process. Its users share it, because it serves one client at a time. */
export class StatsMonitors {
  readonly #by_pid = new Map<number, StatsMonitor>();

  /** Returns undefined while the process has no such socket. One that an older release started never has. */
  of(pid: number, path: string): StatsMonitor | undefined {
    if (!this.#by_pid.has(pid) && existsSync(path)) this.#by_pid.set(pid, new StatsMonitor(path));
    return this.#by_pid.get(pid);
  }

  closeAllBut(processes: readonly { readonly pid: number }[]): void {
    const pids = new Set(processes.map(({ pid }) => pid));
    for (const [pid, monitor] of this.#by_pid)
      if (!pids.has(pid) && this.#by_pid.delete(pid)) monitor.close();
  }
}
