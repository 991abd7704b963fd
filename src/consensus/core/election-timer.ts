/**
 * Counts the ticks until this member's next campaign. A member waits one to two election timeouts for a
 * message from the leader (Ongaro's thesis, section 3.4). Once the leader is considered lost, a failed
 * campaign is repeated soon, with a doubling back-off. The usual obstacles pass quickly: a rival campaign, or
 * a voter that has not noticed the loss yet.
 */

/**
 * The first retry of a campaign comes after at least this many ticks, and after fewer than
 * `first_retry_ticks + retry_spread_ticks`.
 */
const first_retry_ticks = 3;
const retry_spread_ticks = 8;

export class ElectionTimer {
  readonly #election_ticks: number;
  readonly #random: () => number;
  #left = 0;
  #wait = 0;
  #campaigns = 0;

  constructor(election_ticks: number, random: () => number) {
    this.#election_ticks = election_ticks;
    this.#random = random;
    this.rest();
  }

  /** Restarts the full timeout, as after a message from the leader or after granting a vote. */
  rest(): void {
    this.#campaigns = 0;
    this.#left = this.#election_ticks + this.#draw(this.#election_ticks);
  }

  postpone(ticks: number): void {
    this.#left += ticks;
  }

  get left(): number {
    return this.#left;
  }

  /** Lets the timer expire in `delay_ticks`, because the leader seems to be lost. */
  hurry(delay_ticks: number): void {
    this.#campaigns = 0;
    this.#left = delay_ticks;
  }

  /** Call it when a campaign begins. It schedules the next campaign, in case this one fails. */
  campaigned(): void {
    const ticks = (first_retry_ticks + this.#draw(retry_spread_ticks)) * 2 ** this.#campaigns;
    if (ticks <= this.#election_ticks) {
      this.#wait = ticks;
      this.#campaigns++;
    } else {
      // The wait stays random at its upper limit, because equal waits would make rival candidates collide
      // every time.
      const half = Math.ceil(this.#election_ticks / 2);
      this.#wait = half + this.#draw(this.#election_ticks - half + 1);
    }
    this.#left = this.#wait;
  }

  /** Restarts the campaign's wait, because its vote requests are sent only now, after a disk sync. */
  asked(): void {
    this.#left = this.#wait;
  }

  /** Advances the timer by one tick, and returns whether it has expired. */
  tick(): boolean {
    this.#left--;
    return this.#left <= 0;
  }

  #draw(below: number): number {
    return Math.floor(this.#random() * below);
  }
}
