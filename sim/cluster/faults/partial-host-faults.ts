/**
 * A fault in which a host cannot start guests or loses their network for a while. In the first case, one of
 * its guests also ends, so that a start is attempted.
 */
import type { Knobs } from '../../kit/knobs.ts';
import { cutsOff, partial_faults } from '../host/partial-faults.ts';
import type { FaultScene } from './fault-scene.ts';

export function breakHost(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  const host = knobs.pick(cluster.hosts).name;
  const fault = knobs.pick(partial_faults);
  acts.perform({ do: 'partial-fault', host, fault });
  if (!cutsOff(fault)) acts.perform({ do: 'end-guest', host });
  scene.later(knobs.range(1_000, 60_000), { do: 'partial-fault', host, fault: null });
  cluster.marks.hit(cutsOff(fault) ? 'fault: guest network lost' : 'fault: host cannot start guests');
}
