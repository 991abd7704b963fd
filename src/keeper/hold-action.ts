/**
 * Decides when the keeper, the host's supervisor process, holds (freezes) guests on its own
 * (docs/internals/fencing.md, "A missing agent"). Protected (HA-managed) guests may run only while the host
 * has a lease from the cluster, and are killed if they still run shortly after it expires. The node's agent
 * normally pauses them before that, but not if it has crashed, hangs or is still starting. The keeper does
 * not try to find out why a guest still runs, and holds every one shortly before the lease expires.
 */
import type { FenceLease, FenceProcess } from './fence-action.ts';

export interface HoldActions {
  readonly hold: readonly string[];
  /** The latest time for the next call of `holdAction`, or null if none is needed until something changes. */
  readonly next_ms: number | null;
}

/**
 * The share of the lease's duration before which the keeper holds no guest. A working agent pauses its guests
 * at 0.65 of the lease, and gets some time to do so.
 */
const earliest_share = 0.75;

/**
 * Returns when running guests are held. That is one grace period (`guard_slack_ms`) before the lease expires.
 * They would be killed half a period after it, so the kernel has one and a half periods to freeze them. If
 * the grace period is long compared with the lease, they are held later, so that they are not paused between
 * two renewals.
 * @param leased_ms when the keeper accepted this lease
 */
export function holdAtMs(lease: FenceLease, leased_ms: number): number {
  const earliest_ms = leased_ms + earliest_share * (lease.deadline_ms - leased_ms);
  return Math.max(lease.deadline_ms - lease.guard_slack_ms, Math.min(earliest_ms, lease.deadline_ms));
}

/**
 * Returns the names of the guests to hold now, and when to check again.
 * @param guests the processes of guests, without the programs that jobs run
 */
export function holdAction(now_ms: number, hold_at_ms: number, guests: readonly FenceProcess[]): HoldActions {
  // A pause would not save a guest with devices, so it runs for as long as the lease lasts.
  const running = guests.filter(
    (guest) => guest.protected && !guest.paused_proven && !guest.held && !guest.has_devices,
  );
  if (running.length === 0) return { hold: [], next_ms: null };
  if (now_ms < hold_at_ms) return { hold: [], next_ms: hold_at_ms };
  return { hold: running.map(({ name }) => name), next_ms: null };
}
