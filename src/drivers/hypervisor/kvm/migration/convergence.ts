/**
 * The rules that make a live migration end, by success or by giving up, when the guest writes faster than its
 * data can be sent (docs/reference/kvm.md). This module does no I/O.
 */
import { default_downtime_ms } from '../../../../config/hypervisors/kvm-values.ts';
import type { MigrationLimits } from '../../types.ts';
import type { MigrationInfo } from './migration-info.ts';

/**
 * A pass over the memory counts as progress if the amount left to send falls below this share of the amount
 * before the pass.
 */
const progress_share = 0.95;
/** The downtime is first raised after this many passes without progress, and then after every third one. */
const first_raising_pass = 5;
const passes_per_step = 3;
const max_downtime_ms = 2_000;
/**
 * A migration is given up after this many passes without progress. QEMU's throttling of the guest's CPUs
 * reaches 99 % after about 20 passes.
 */
const max_passes = 30;
/**
 * The minimum time before a migration is given up. Passes can be very short, but QEMU adjusts its throttle at
 * most once a second.
 */
const min_duration_ms = 60_000;
/**
 * A migration that copies disks is given up when it has sent this many times the amount that had to be
 * copied.
 */
const max_disk_copies = 5;
/**
 * A migration may always send this many bytes of disk data, so that it does not give up too early on small
 * disks.
 */
const least_disk_bytes = 2 ** 30;

type Memory = NonNullable<MigrationInfo['ram']>;

/**
 * Counts the passes over the memory that made no progress. QEMU's `dirty-sync-count` alone does not identify
 * passes, because QEMU 10 also raises it every five seconds. A pass therefore ends only when, in addition, at
 * least half of the remaining memory has been sent. The count never falls, and the remaining memory cannot
 * shrink for ever, so every migration ends.
 */
export class PassCounter {
  #start: Memory | undefined;
  #last: Memory | undefined;
  #sent_bytes = 0;
  #without_progress = 0;

  /** Takes the memory statistics of one poll, and returns the number of passes without progress so far. */
  update(now: Memory): number {
    this.#start ??= now;
    const last = this.#last ?? now;
    this.#last = now;
    // Empty and compressed pages take almost no bytes on the wire.
    this.#sent_bytes += Math.max(now.transferred - last.transferred, last.remaining - now.remaining);
    // A pass can end only at a sync of the dirty bitmap, because only then does QEMU add the guest's changes
    // to `remaining`.
    if (
      now['dirty-sync-count'] !== last['dirty-sync-count'] &&
      this.#sent_bytes >= this.#start.remaining / 2
    ) {
      if (now.remaining >= this.#start.remaining * progress_share) this.#without_progress += 1;
      this.#start = now;
      this.#sent_bytes = 0;
    }
    return this.#without_progress;
  }
}

/**
 * Returns the QEMU migration capabilities to enable. A live migration throttles the guest's CPUs
 * (`auto-converge`) unless the administrator has chosen the capabilities.
 */
export const capabilitiesFor = ({ capabilities, live }: MigrationLimits): readonly string[] =>
  live && capabilities.length === 0 ? ['auto-converge'] : capabilities;

/**
 * Returns the allowed downtime, which grows with the passes without progress. A downtime that the
 * administrator has set is never exceeded.
 * @param pass The count from {@link PassCounter}.
 */
export function downtimeAt({ downtime_ms }: MigrationLimits, pass: number): number {
  if (downtime_ms !== default_downtime_ms || pass < first_raising_pass) return downtime_ms;
  const steps = 1 + Math.floor((pass - first_raising_pass) / passes_per_step);
  return Math.min(max_downtime_ms, downtime_ms * 2 ** steps);
}

/** Returns the reason to give up the migration of the memory, or null if it should continue. */
export function memoryDiverges(limits: MigrationLimits, pass: number, total_ms: number): string | null {
  if (pass < max_passes || total_ms < min_duration_ms) return null;
  return `the migration did not converge in ${pass} passes with a downtime of up to ${downtimeAt(limits, pass)} ms, because the guest changes its memory faster than it can be sent; raise migration_bandwidth or migration_downtime, or use post-copy`;
}

/**
 * Returns the reason to give up copying the disks, or null if the copy should continue.
 * @param max_left_bytes The largest amount that was ever left to send.
 */
export function disksDiverge(sent_bytes: number, max_left_bytes: number): string | null {
  if (sent_bytes <= Math.max(least_disk_bytes, max_disk_copies * max_left_bytes)) return null;
  return 'the migration did not converge, because the guest writes to its disks faster than they can be sent; raise migration_bandwidth';
}
