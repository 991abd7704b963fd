/**
 * What the keeper does while the agent is replaced on request (docs/internals/fencing.md, "Reloads"). No agent pauses the
 * guests in that time, so the keeper holds them itself before the fence would kill them. The fence itself does not change.
 */
import type { FenceLease, FenceProcess } from './fence-action.ts';

export interface ReloadActions {
  readonly hold: readonly string[];
  /** When to ask again at the latest; null: only when something changes. */
  readonly next_ms: number | null;
}

const nothing: ReloadActions = { hold: [], next_ms: null };

/** K before the deadline, which leaves one and a half K for the kernel to freeze the guests. */
function holdAtMs(lease: FenceLease): number {
  return lease.deadline_ms - lease.guard_slack_ms;
}

export class Reload {
  /** `leaving`: the old agent is still there, and a lease from it ends nothing. */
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
