/**
 * Adjusts the speed limits of the resyncs of this host's guests, by the rules in speed.ts. It only sets speed
 * limits, so the safety of the data does not depend on it.
 */
import type { HypervisorDriver } from '../../../../drivers/hypervisor/types.ts';
import type { GuestCounters } from '../../../../drivers/hypervisor/usage-types.ts';
import type { MirrorDriver } from '../../../../drivers/mirror/types.ts';
import type { Env } from '../../../../runtime/env.ts';
import { startTask, type Task } from '../../../../runtime/task.ts';
import { createQueue } from '../../../../runtime/turns.ts';
import { within } from '../../../../runtime/within.ts';
import { areDisksIdle, burst_bytes, first_pace, nextPace, type Pace, speedLimit } from './speed.ts';

export interface PacedDisk {
  readonly guest: string;
  readonly disk: string;
  readonly rate_bytes_s: number;
}

export interface PacerDeps {
  readonly env: Pick<Env, 'now_ms' | 'after' | 'log'>;
  readonly gate: Pick<MirrorDriver, 'status'>;
  readonly hypervisor: Pick<HypervisorDriver, 'mirror' | 'usage'>;
  /** The primary disks of this host whose secondary replica is out of sync. */
  outOfSync(): readonly PacedDisk[];
}

interface Traffic {
  readonly sent_bytes: number;
  readonly matched_bytes: number;
}

interface Resync {
  pace: Pace;
  traffic: Traffic;
  sampled_ms: number;
  told: { readonly bytes_s: number; readonly at_ms: number } | null;
  is_telling: boolean;
  /**
   * The bytes that have been sent to the secondary replica, or found equal there, since this resync was first
   * seen.
   */
  done_bytes: number;
  /**
   * The allocated size of the disk. It is 0 if the hypervisor does not know it, and undefined until the
   * hypervisor has been asked.
   */
  allocated_bytes?: number;
}

/**
 * The interval between samples. If the replicas start to differ while there is no limit, data is sent at full
 * speed for about this long before the job is slowed down.
 */
const sample_ms = 100;
const slow_ms = 1_000;
const timeout_ms = 5_000;

export class ResyncPacer {
  readonly #deps: PacerDeps;
  #resyncs = new Map<string, Resync>();
  #usage: { readonly guests: readonly GuestCounters[]; readonly at_ms: number } | null = null;
  readonly #readings = createQueue();
  #is_idle = false;
  readonly #task: Task;

  constructor(deps: PacerDeps) {
    this.#deps = deps;
    this.#task = startTask(deps.env, 'resync-speed', {
      first_ms: 0,
      every_ms: () => (this.#resyncs.size > 0 ? sample_ms : slow_ms),
      on_failure: ['info', 'cannot adjust the speed of a resync'],
      no_problem: 'A resync that stalls has its own problem.',
      run: () => this.#attempt('querying the disk gate', this.#sample()),
    });
  }

  /**
   * Estimates how many bytes of a disk are left to resync. Holes are not counted, because they take almost no
   * time. Returns undefined if there is no estimate.
   */
  dataLeft(disk: string): number | undefined {
    const { allocated_bytes = 0, done_bytes = 0 } = this.#resyncs.get(disk) ?? {};
    return allocated_bytes > done_bytes ? allocated_bytes - done_bytes : undefined;
  }

  /**
   * Returns how long QEMU may sleep between two bursts of copying this disk. The time covers two bursts,
   * because a change of the limit can make QEMU copy two at once.
   */
  pauseMs(disk: string): number {
    const bytes_s = this.#resyncs.get(disk)?.told?.bytes_s;
    return bytes_s ? (2 * 1000 * burst_bytes) / bytes_s : 0;
  }

  stop(): void {
    this.#task.stop();
  }

  async #sample(): Promise<void> {
    const { env, gate, outOfSync } = this.#deps;
    const disks = new Map(outOfSync().map((one) => [one.disk, one]));
    const statuses = disks.size === 0 ? [] : await gate.status();
    const [earlier, now_ms] = [this.#resyncs, env.now_ms()];
    this.#resyncs = new Map();
    for (const status of statuses) {
      const paced = disks.get(status.disk);
      if (
        !paced ||
        status.role !== 'primary' ||
        status.mode !== 'relay' ||
        !status.connected ||
        !status.traffic
      )
        continue;
      const { traffic } = status;
      const resync = earlier.get(paced.disk) ?? newResync(traffic, now_ms);
      this.#resyncs.set(paced.disk, resync);
      // The disk gate (the process that forwards writes to the secondary) counts from 0 again when it
      // restarts, so a difference can be negative.
      const sent_bytes = Math.max(0, traffic.sent_bytes - resync.traffic.sent_bytes);
      const matched_bytes = Math.max(0, traffic.matched_bytes - resync.traffic.matched_bytes);
      const sample = { elapsed_ms: now_ms - resync.sampled_ms, sent_bytes, matched_bytes };
      resync.pace = nextPace(resync.pace, sample, paced.rate_bytes_s, this.#is_idle);
      resync.done_bytes += sent_bytes + matched_bytes;
      resync.traffic = traffic;
      resync.sampled_ms = now_ms;
      // A guest that does not answer must not delay the limits of the others.
      void this.#attempt(`limiting the resync of ${paced.guest}`, this.#applyLimit(paced, resync));
    }
    if (this.#resyncs.size > 0) return void this.#attempt('reading the usage of guests', this.#readUsage());
    this.#usage = null;
    this.#is_idle = false;
  }

  async #applyLimit({ guest, disk, rate_bytes_s }: PacedDisk, resync: Resync): Promise<void> {
    const { env, hypervisor } = this.#deps;
    const bytes_s = speedLimit(resync.pace, rate_bytes_s, this.#is_idle);
    const { told } = resync;
    // An unchanged limit is set again regularly, because the mirror loop resets it to the configured rate
    // whenever it resumes the job.
    if (resync.is_telling || (told?.bytes_s === bytes_s && env.now_ms() - told.at_ms < slow_ms)) return;
    resync.is_telling = true;
    resync.told = { bytes_s, at_ms: env.now_ms() };
    try {
      await hypervisor.mirror?.limit?.(guest, disk, bytes_s);
      resync.allocated_bytes ??=
        (await hypervisor.mirror?.jobs(guest))?.find((job) => job.disk === disk)?.allocated_bytes ?? 0;
    } finally {
      resync.is_telling = false;
    }
  }

  async #readUsage(): Promise<void> {
    const { env, hypervisor } = this.#deps;
    const before = this.#usage;
    if (this.#readings.size() > 0 || (before !== null && env.now_ms() - before.at_ms < slow_ms)) return;
    const guests = (await this.#readings.take(async () => hypervisor.usage?.())) ?? [];
    this.#usage = { guests, at_ms: env.now_ms() };
    this.#is_idle = before !== null && areDisksIdle(before.guests, guests, env.now_ms() - before.at_ms);
  }

  async #attempt(what: string, work: Promise<void>): Promise<void> {
    await within(this.#deps.env.after, work, timeout_ms, what).catch(this.#task.fail);
  }
}

function newResync(traffic: Traffic, now_ms: number): Resync {
  // Use the traffic so far as the first sample. With a low rate, QEMU may already be sleeping for a long time
  // after its first blocks.
  const pace = { ...first_pace, is_matching: traffic.matched_bytes > traffic.sent_bytes };
  return { pace, traffic, sampled_ms: now_ms, told: null, is_telling: false, done_bytes: 0 };
}
