/**
 * What the keeper does while the agent is replaced on request (docs/internals/fencing.md, "Reloads"). Protected guests
 * that still run when the lease has expired are killed, and during a reload no agent pauses them. The keeper therefore
 * holds (freezes) them itself shortly before, except those whose I/O must be drained first (see start-guard/thread.ts).
 * The rules for fencing do not change.
 */
import type { FenceLease, FenceProcess } from './fence-action.ts';

export interface ReloadActions {
  readonly hold: readonly string[];
  /** The latest time for the next call of `actions`, or null if none is needed until something changes. */
  readonly next_ms: number | null;
}

const nothing: ReloadActions = { hold: [], next_ms: null };

/**
 * Guests are held one grace period before the lease expires. They would be killed half a period after it, so the kernel
 * has one and a half periods to freeze them.
 */
function holdAtMs(lease: FenceLease): number {
  return lease.deadline_ms - lease.guard_slack_ms;
}

export class Reload {
  /** In the phase `leaving`, the old agent still runs, so a lease that it reports does not end the reload. */
  #phase: 'none' | 'leaving' | 'starting' = 'none';

  get is_under_way(): boolean {
    return this.#phase !== 'none';
  }

  begin(has_agent: boolean): void {
    this.#phase = has_agent ? 'leaving' : 'starting';
  }

  agentGone(): void {
    if (this.#phase === 'leaving') this.#phase = 'starting';
  }

  /** The agent takes care of the guests from now on. */
  agentTookOver(): void {
    if (this.#phase === 'starting') this.#phase = 'none';
  }

  /** @param guests those that may be held without draining their I/O first */
  actions(now_ms: number, lease: FenceLease, guests: readonly FenceProcess[]): ReloadActions {
    if (!this.is_under_way) return nothing;
    const running = guests.filter((guest) => guest.protected && !guest.paused_proven && !guest.held);
    if (running.length === 0) return nothing;
    if (now_ms < holdAtMs(lease)) return { hold: [], next_ms: holdAtMs(lease) };
    return { hold: running.map(({ name }) => name), next_ms: null };
  }
}
