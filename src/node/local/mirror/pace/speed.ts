/**
 * Pure functions that choose the speed limit of a mirror job (docs/internals/mirror.md, "Speed"). QEMU limits
 * what it reads, but `resync-rate` is about what is sent. The limit is therefore lifted while the replicas
 * turn out to be equal. The gate, the process that forwards the writes to the secondary, cannot throttle
 * instead, because the guest's writes would queue behind the requests that it holds.
 */
import type { GuestCounters } from '../../../../drivers/hypervisor/usage-types.ts';

export interface Pace {
  /**
   * How many bytes more were sent than the rate allows. It is negative if some of the allowance is unused,
   * down to one second's worth.
   */
  readonly excess_bytes: number;
  /** True if most of the latest data was equal on both replicas and did not have to be sent. */
  readonly is_matching: boolean;
}

/** What has happened since the previous sample. */
export interface Sample {
  readonly elapsed_ms: number;
  readonly sent_bytes: number;
  readonly matched_bytes: number;
}

export const first_pace: Pace = { excess_bytes: 0, is_matching: false };
/** QEMU copies this many bytes in one burst, whatever the speed limit is. */
export const burst_bytes = 16 << 20;
/**
 * Guests count as idle while their disk I/O stays below these rates. Writing logs and journals stays below
 * them.
 */
const idle_bytes_s = 4 << 20;
const idle_requests_s = 100;

export function nextPace(pace: Pace, sample: Sample, rate_bytes_s: number, is_idle: boolean): Pace {
  const { elapsed_ms, sent_bytes, matched_bytes } = sample;
  // The gate's count includes the guest's own writes. So unless the guests are idle, assume that the resync
  // has sent what QEMU's limit allows.
  const used_bytes = is_idle ? sent_bytes : (speedLimit(pace, rate_bytes_s, false) * elapsed_ms) / 1000;
  const excess_bytes = pace.excess_bytes + used_bytes - (rate_bytes_s * elapsed_ms) / 1000;
  const has_copied = matched_bytes > 0 || sent_bytes >= 1 << 20;
  return {
    excess_bytes: rate_bytes_s === 0 ? 0 : Math.max(-rate_bytes_s, excess_bytes),
    is_matching: has_copied ? matched_bytes >= sent_bytes : pace.is_matching,
  };
}

/** Returns the speed limit for the mirror job in bytes per second, or 0 for no limit. */
export function speedLimit(
  { excess_bytes, is_matching }: Pace,
  rate_bytes_s: number,
  is_idle: boolean,
): number {
  if (excess_bytes > burst_bytes) return Math.ceil(rate_bytes_s / 2);
  return is_idle && is_matching && excess_bytes <= 0 ? 0 : rate_bytes_s;
}

/** Whether all guests together have hardly used their disks between two readings. */
export function areDisksIdle(
  before: readonly GuestCounters[],
  now: readonly GuestCounters[],
  elapsed_ms: number,
): boolean {
  const earlier = new Map(before.map(({ run, disks }) => [run, disks]));
  let [bytes, requests] = [0, 0];
  for (const { run, disks } of now) {
    const [was, is] = [totalsOf(earlier.get(run) ?? []), totalsOf(disks)];
    bytes += Math.max(0, is.bytes - was.bytes);
    requests += Math.max(0, is.requests - was.requests);
  }
  return 1000 * bytes <= idle_bytes_s * elapsed_ms && 1000 * requests <= idle_requests_s * elapsed_ms;
}

const totalsOf = (disks: GuestCounters['disks']): { readonly bytes: number; readonly requests: number } => ({
  bytes: disks.reduce((sum, disk) => sum + disk.read_bytes + disk.written_bytes, 0),
  requests: disks.reduce((sum, { requests }) => sum + (requests ? requests.reads + requests.writes : 0), 0),
});
