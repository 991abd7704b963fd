/**
 * A fault in which a host cannot start guests for a while. One of its guests also ends, so that a start is
 * attempted.
 */
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

export function breakStarts(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  const host = knobs.pick(cluster.hosts).name;
  acts.perform({
    do: 'partial-fault',
    host,
    fault: knobs.pick(['no-bridge', 'launch-fails', 'guests-die'] as const),
  });
  acts.perform({ do: 'end-guest', host });
  scene.later(knobs.range(1_000, 60_000), { do: 'partial-fault', host, fault: null });
  cluster.marks.hit('fault: host cannot start guests');
}
