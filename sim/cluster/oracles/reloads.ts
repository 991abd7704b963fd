/** O7 for reloads: a keeper kills no guest from the request for a reload until the new agent has a lease. */

export class ReloadOracle {
  readonly #fail: (what: string) => void;
  /** The agent that was there at the request; undefined outside a reload. */
  #old_agent: object | null | undefined;
  #excused = false;

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  requested(old_agent: object | null): void {
    this.#old_agent = old_agent;
  }

  leased(agent: object): void {
    if (agent === this.#old_agent) return;
    this.#old_agent = undefined;
    this.#excused = false;
  }

  /** A keeper that is frozen misses the time to pause the guests. */
  keeperFrozen(): void {
    this.#excused = true;
  }

  killed(host: string, guest: string): void {
    if (this.#old_agent !== undefined && !this.#excused)
      this.#fail(`O7: the keeper of ${host} kills ${guest} during a reload`);
  }
}
