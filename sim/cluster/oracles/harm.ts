/**
 * Oracle O7 (no needless harm): a guest is paused, frozen or killed because its host's lease is running out
 * only if a fault hit the host, the leader, or their links to a majority. The oracle uses the history of
 * reachability (weather.ts), and allows time to recover from earlier faults.
 *
 * O34 is the same rule for hosts with two networks: the loss of only one network does not justify harming a
 * guest.
 */

import { horizonMs } from '../../../src/config/ha/failover-timeout.ts';
import type { HaParams } from '../../../src/config/model.ts';
import { default_timing } from '../../../src/consensus/api.ts';
import { pause_at } from '../../../src/node/cluster/lease/node-lease.ts';
import type { Weather } from './weather.ts';

export type Harm = 'paused' | 'frozen' | 'killed';

type Seen = Pick<Weather, 'servedMs' | 'quorateMs' | 'passedOverMs'> &
  Partial<Pick<Weather, 'bothNetworksMs'>>;

/** The longest wait before a Raft voter starts an election. */
const election_ms = 2 * default_timing.election_ticks * default_timing.tick_ms;
/** The time to notice a missing leader and elect another, including a second round after a split vote. */
const elect_ms = 8_000;

export class HarmOracle {
  readonly #weather: Seen;
  readonly #lease_ms: number;
  readonly #failover_timeout_ms: number;
  readonly #fail: (what: string) => void;

  constructor(weather: Seen, ha: HaParams, fail: (what: string) => void) {
    this.#weather = weather;
    this.#failover_timeout_ms = horizonMs(ha, ha);
    // The host's clock may be slow.
    this.#lease_ms = ha.lease_ms * (1 + 2 * ha.drift);
    this.#fail = fail;
  }

  harmed(host: string, instance: string, harm: Harm): void {
    const spent_ms = this.#lease_ms * (harm === 'paused' ? pause_at : 1);
    const served_ms = this.#weather.servedMs(host);
    const quorate_ms = this.#weather.quorateMs(host);
    const needless =
      served_ms > spent_ms
        ? `the leader was in reach for ${Math.round(served_ms)} ms`
        : // A lease shorter than an election cannot outlast one.
          // A host that the leader's Raft entries have not reached for the failover timeout is refused a
          // lease, even if other hosts relay its renewals.
          spent_ms > election_ms &&
            quorate_ms > spent_ms + elect_ms &&
            this.#weather.passedOverMs(host) < this.#failover_timeout_ms
          ? `a majority was in reach for ${Math.round(quorate_ms)} ms`
          : null;
    if (needless === null) return;
    const text = `${instance} is ${harm} on ${host} although ${needless}`;
    if ((this.#weather.bothNetworksMs?.() ?? Infinity) > spent_ms) this.#fail(`O7: ${text}`);
    // A lease that is shorter than an election is exempt, because it ends before the host can switch to the
    // other network.
    else if (spent_ms > election_ms) this.#fail(`O34: ${text}, over one of two networks`);
  }
}
