/**
 * Oracle O31: when a host's lease expires, no guest is killed if it could have been held (frozen) instead,
 * regardless of what happened to the agent. A kill is accepted only if the guest could not be frozen, if it
 * has devices, which a freeze does not stop, or if the keeper was stalled. The keeper is the host's
 * supervisor process, which enforces the lease.
 */
import type { SimGuest } from '../host/kernel.ts';

export class HoldOracle {
  readonly #host: string;
  readonly #fail: (what: string) => void;
  readonly #unprovable = new WeakSet<SimGuest>();
  #had_no_chance = false;

  constructor(host: string, fail: (what: string) => void) {
    this.#host = host;
    this.#fail = fail;
  }

  leased(): void {
    this.#had_no_chance = false;
  }

  /**
   * Accepts kills under the current lease. Call this if the keeper is stalled or was armed too late, so that
   * it may miss the time to hold the guests.
   */
  excuse(): void {
    this.#had_no_chance = true;
  }

  triedToHold(guest: SimGuest, is_proven: boolean): void {
    if (is_proven) this.#unprovable.delete(guest);
    else this.#unprovable.add(guest);
  }

  killedByKeeper(guest: SimGuest): void {
    if (guest.guest.devices !== undefined) return;
    if (!this.#had_no_chance && !this.#unprovable.has(guest))
      this.#fail(`O31: the keeper of ${this.#host} kills ${guest.guest.name}, which it could have held`);
  }

  /**
   * Called when the agent has no lease and kills a guest, although its node still owns the guest and no job
   * has asked for a stop.
   */
  killedByAgent(guest: SimGuest): void {
    if (guest.held && guest.paused_proven && !guest.stuck && !guest.dying)
      this.#fail(`O31: the agent of ${this.#host} kills ${guest.guest.name}, which is held`);
  }
}
