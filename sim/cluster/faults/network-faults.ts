/**
 * Faults for clusters with two networks. One network fails at a time: either its switch, or the link of one
 * host.
 */
import { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

const salt = 0x2e75;

/**
 * Starts these faults. They use a separate random generator, so that the other faults of a seed do not
 * change.
 */
export function startNetworkFailures(scene: FaultScene, calm: number): void {
  const { acts, cluster } = scene;
  if (!cluster.options.habits.two_networks) return;
  const knobs = new Knobs(cluster.options.seed ^ salt);
  const mean_ms = calm * knobs.range(10_000, 60_000);

  function strike(): void {
    if (!scene.on) return;
    const network = knobs.pick(['primary', 'primary', 'secondary'] as const);
    const hosts = knobs.chance(0.5) ? 'all' : knobs.pick(cluster.hosts).name;
    const ms = knobs.integer(200, knobs.pick([3_000, 30_000, 90_000]));
    acts.perform({ do: 'unplug', network, hosts });
    cluster.marks.hit('fault: one of two networks lost');
    scene.later(ms, { do: 'plug', network, hosts });
    acts.after(ms + knobs.exponential(mean_ms), strike);
  }
  acts.after(knobs.exponential(mean_ms), strike);
}
