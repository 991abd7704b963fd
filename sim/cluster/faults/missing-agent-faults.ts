/**
 * Faults in which any set of agents, up to all of them, is not running for seconds or minutes. Their hosts
 * keep working, and so do the keepers, which supervise the guests.
 */
import { Knobs } from '../../kit/knobs.ts';
import { absence_causes } from '../host/missing-agent.ts';
import type { FaultScene } from './fault-scene.ts';

const salt = 0xa6e7;

/**
 * Starts these faults. They use a separate random generator, so that the other faults of a seed do not
 * change.
 */
export function startMissingAgents(scene: FaultScene, calm: number): void {
  const { acts, cluster } = scene;
  const knobs = new Knobs(cluster.options.seed ^ salt);
  if (!knobs.chance(0.5)) return;
  const mean_ms = calm * knobs.range(40_000, 150_000);

  function strike(): void {
    if (!scene.on) return;
    const share = knobs.pick([0, 0, 0.5, 1]);
    const first = knobs.pick(cluster.hosts);
    const ms = knobs.integer(1_000, knobs.pick([20_000, 20_000, 60_000, 600_000]));
    const cause = knobs.pick(absence_causes);
    for (const { name } of cluster.hosts.filter((host) => host === first || knobs.chance(share))) {
      // A keeper that cannot freeze its guests when the lease expires kills them and gives them up for
      // failover instead. Blocking the freezes keeps that code path tested.
      if (knobs.chance(0.2)) acts.perform({ do: 'block-freezes', host: name, ms: 15_000 });
      if (acts.perform({ do: 'agent-away', host: name, ms, cause })) cluster.marks.hit('fault: agent away');
    }
    acts.after(ms + knobs.exponential(mean_ms), strike);
  }
  acts.after(knobs.exponential(mean_ms), strike);
}
