/**
 * The context that all fault injectors share: the cluster, the actions, a random generator for faults, and
 * whether faults are still enabled (`on`). Actions that were scheduled with `later` are dropped once faults
 * are disabled.
 */
import { Knobs } from '../../kit/knobs.ts';
import type { Act, Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';

export class FaultScene {
  readonly cluster: SimCluster;
  readonly acts: Acts;
  readonly knobs: Knobs;
  on = false;
  /** Called when a host becomes unreachable, so that simulated operators can react. */
  onLost: (host: SimHost) => void = () => undefined;
  /** Called just before a majority is lost. No other fault may happen from then on. */
  onDisaster: () => void = () => undefined;

  constructor(cluster: SimCluster, acts: Acts) {
    this.cluster = cluster;
    this.acts = acts;
    this.knobs = new Knobs(cluster.options.seed ^ 0xfa17);
  }

  /** Does `act` later, unless faults are over by then. */
  later(delay_ms: number, act: Act): void {
    this.acts.after(delay_ms, () => {
      if (this.on) this.acts.perform(act);
    });
  }

  /** Returns a random fault duration in ms. It is often short, and sometimes longer than a lease. */
  duration(): number {
    return this.knobs.chance(0.5) ? this.knobs.integer(300, 4_000) : this.knobs.integer(4_000, 60_000);
  }
}
