/**
 * Checks a new leader's claim about the last time at which its predecessors could have had a quorum. No read
 * that an earlier leader confirmed may have been requested after that time. Leases are granted through such
 * reads, so the failover timeout may count from it.
 */
import type { MemberId, ReplicaApi, ReplicaStatus } from '../../src/consensus/index.ts';
import type { World } from './world.ts';

export class SuccessionOracle {
  readonly #world: World;
  /** For each term, the true time at which its last confirmed read was requested. */
  readonly #reads = new Map<number, number>();
  /** For each term, the time that its leader claims for its predecessors, converted to true time. */
  readonly #claims = new Map<number, { readonly id: MemberId; readonly at_ms: number }>();

  constructor(world: World) {
    this.#world = world;
  }

  watchReads(replica: ReplicaApi): void {
    const readIndex = replica.readIndex.bind(replica);
    replica.readIndex = () => {
      const at_ms = this.#world.clock.now_ms;
      const read = readIndex();
      read.then(
        ({ term }) => {
          this.#reads.set(term, Math.max(at_ms, this.#reads.get(term) ?? 0));
          for (const later of this.#claims.keys()) this.#compare(term, later);
        },
        () => undefined,
      );
      return read;
    };
  }

  /** @param now_ms The current time on the leader's clock. */
  elected({ id, term, predecessors }: ReplicaStatus, now_ms: number): void {
    const { clock, knobs } = this.#world;
    // The time since the last leader was measured on a voter's clock, which may be fast.
    const age_ms = (now_ms - (predecessors?.quorum_at_ms ?? now_ms)) * (1 - 2 * knobs.clock_drift);
    this.#claims.set(term, { id, at_ms: clock.now_ms - age_ms });
    for (const earlier of this.#reads.keys()) this.#compare(earlier, term);
  }

  #compare(earlier: number, later: number): void {
    const claim = this.#claims.get(later);
    const late_ms = (this.#reads.get(earlier) ?? 0) - (claim?.at_ms ?? Number.POSITIVE_INFINITY);
    if (earlier < later && late_ms > 0.001)
      this.#world.oracle.fail(
        `silence of predecessors: a read of term ${earlier} began ${late_ms.toFixed(1)} ms later than member ${claim?.id} assumes in term ${later}`,
      );
  }
}
