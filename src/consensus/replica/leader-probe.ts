/**
 * Distinguishes a slow leader from an unreachable one. When a heartbeat is late, a voter probes the leader's
 * host, whose kernel answers however busy the leader's process is. A slow leader gets the whole election
 * timeout. An unreachable leader is given up after a few ticks.
 */
import type { Timing } from '../api.ts';
import type { MemberId, ReplicaEnv, Transport } from '../types.ts';

/**
 * The minimum number of unanswered probes before the host counts as unreachable, so that a single lost packet
 * decides nothing. Each call of `look` sends one probe.
 */
const least_looks = 3;
/**
 * The number of unanswered probes to allow for each tick of the election timeout. A longer election timeout
 * is meant for a slower network, and so gives probes more time too.
 */
const looks_per_timeout = 1 / 12;

export class LeaderProbe {
  readonly #timing: Timing;
  readonly #transport: Pick<Transport, 'probe'>;
  readonly #env: Pick<ReplicaEnv, 'now_ms'>;
  /**
   * The number of `look` calls since the last answered probe. It is negative during the pause after an
   * answer.
   */
  #unanswered = 0;
  #round_trip_ms = 0;

  constructor(timing: Timing, transport: Pick<Transport, 'probe'>, env: Pick<ReplicaEnv, 'now_ms'>) {
    this.#timing = timing;
    this.#transport = transport;
    this.#env = env;
  }

  /** Call it when the leader's heartbeat is no longer late, or there is no leader. */
  reset(): void {
    this.#unanswered = 0;
  }

  /**
   * Call it once for each timer that fires while the leader's heartbeat is late. Returns true if the leader's
   * host is unreachable. It counts calls instead of time, because a member that was itself stalled has had no
   * chance to read an answer.
   */
  look(leader: MemberId): boolean {
    const { election_ticks, tick_ms } = this.#timing;
    if (this.#transport.probe === undefined) return false;
    const patience = Math.max(least_looks, Math.floor(election_ticks * looks_per_timeout));
    if (this.#unanswered >= patience + Math.floor((2 * this.#round_trip_ms) / tick_ms)) return true;
    this.#unanswered += 1;
    if (this.#unanswered < 1 || this.#unanswered > patience) return false;
    const sent_ms = this.#env.now_ms();
    void this.#transport.probe(leader, (election_ticks * tick_ms) / 4).then((reached) => {
      if (!reached) return;
      // The round-trip estimate rises slowly, because a single slow answer more likely shows a stall of this
      // process.
      this.#round_trip_ms = Math.min(this.#env.now_ms() - sent_ms, 2 * this.#round_trip_ms + tick_ms / 4);
      this.#unanswered = -least_looks;
    });
    return false;
  }
}
