/**
 * How a live migration is made to end when the guest writes faster than it is sent (docs/reference/kvm.md).
 * Pure.
 */
import { default_downtime_ms } from '../../../../config/hypervisors/kvm-values.ts';
import type { MigrationLimits } from '../../types.ts';
import type { MigrationInfo } from './migration-info.ts';

/** A pass makes progress if it leaves less than this share of what was left before it. */
const progress_share = 0.95;
/** The downtime is first raised after this many passes without progress, and then after every third one. */
const first_raising_pass = 5;
const passes_per_step = 3;
const most_downtime_ms = 2_000;
/** QEMU's throttle reaches 99 % after about 20 passes. */
const most_passes = 30;
/** Passes can be very short, but QEMU adjusts its throttle at most once a second. */
const least_trying_ms = 60_000;
/** Disks that go along are given up when they have been sent this often. */
const most_disk_copies = 5;
/** Small disks get this much in any case. */
const least_disk_bytes = 2 ** 30;

type Memory = NonNullable<MigrationInfo['ram']>;

/**
 * Counts the passes over the memory that made no progress. QEMU's own counter does not tell passes apart,
 * because QEMU 10 also raises it every five seconds. So a pass ends only once at least half of what was left
 * has been sent, too. The count never falls, and what is left cannot shrink for ever, so every migration
 * ends.
 */
export class PassCounter {
  #start: Memory | undefined;
  #last: Memory | undefined;
  #sent_bytes = 0;
  #without_progress = 0;

  /** Takes the figures of a poll, and returns the count. */
  update(now: Memory): number {
    this.#start ??= now;
    const last = this.#last ?? now;
    this.#last = now;
    // Empty and compressed pages take almost no bytes on the wire.
    this.#sent_bytes += Math.max(now.transferred - last.transferred, last.remaining - now.remaining);
    // Only a synchronization adds the guest's changes to what is left.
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

/** The guest is throttled unless the administrator has chosen the capabilities. */
export const capabilitiesFor = ({ capabilities, live }: MigrationLimits): readonly string[] =>
  live && capabilities.length === 0 ? ['auto-converge'] : capabilities;

/** A downtime that the administrator has set is never exceeded. @param pass from {@link PassCounter} */
export function downtimeAt({ downtime_ms }: MigrationLimits, pass: number): number {
  if (downtime_ms !== default_downtime_ms || pass < first_raising_pass) return downtime_ms;
  const steps = 1 + Math.floor((pass - first_raising_pass) / passes_per_step);
  return Math.min(most_downtime_ms, downtime_ms * 2 ** steps);
}

/** Why the migration is given up; null if it goes on. */
export function memoryDiverges(limits: MigrationLimits, pass: number, total_ms: number): string | null {
  if (pass < most_passes || total_ms < least_trying_ms) return null;
  return `the migration did not converge in ${pass} passes with a downtime of up to ${downtimeAt(limits, pass)} ms, because the guest changes its memory faster than it can be sent; raise migration_bandwidth or migration_downtime, or use post-copy`;
}

/** The same for disks. @param most_left_bytes the most that was ever left to send */
export function disksDiverge(sent_bytes: number, most_left_bytes: number): string | null {
  if (sent_bytes <= Math.max(least_disk_bytes, most_disk_copies * most_left_bytes)) return null;
  return 'the migration did not converge, because the guest writes to its disks faster than they can be sent; raise migration_bandwidth';
}
