/** The storage of a host hangs or fills up for a while, under both its primary and its secondary replicas. */
import { hung_ms } from '../../../src/drivers/hypervisor/storage-hangs.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

export function stallStorage(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  const holders = cluster.hosts.filter(
    ({ name, mirrors }) => mirrors.copies.size > 0 && !cluster.stalled_storage.faultOn(name),
  );
  if (holders.length === 0) return;
  const host = knobs.pick(holders).name;
  const fault = knobs.pick(['hangs', 'full'] as const);
  acts.perform({ do: 'stall-storage', host, fault });
  scene.later(knobs.range(1_000, fault === 'hangs' ? 2 * hung_ms : 60_000), {
    do: 'stall-storage',
    host,
    fault: null,
  });
  cluster.marks.hit(fault === 'hangs' ? 'fault: storage hangs' : 'fault: storage full');
}
