/**
 * Checks what a new leader concludes about its predecessors: no read that an earlier leader confirmed was
 * requested after the moment that it names. Leases are granted by such reads, so the failover timeout may
 * count from that moment.
 */
import type { MemberId, ReplicaApi, ReplicaStatus } from '../../src/consensus/index.ts';
import type { World } from './world.ts';

export class SuccessionOracle {
  readonly #world: World;
  /** By term, in true time: when the last read that was confirmed in it was requested. */
  readonly #reads = new Map<number, number>();
  /** By term, in true time: the moment that its leader names. */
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

  /** @param now_ms on the leader's clock */
  elected({ id, term, predecessors }: ReplicaStatus, now_ms: number): void {
    const { clock, knobs } = this.#world;
    // The silence was measured on a voter's clock, which may be fast.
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
