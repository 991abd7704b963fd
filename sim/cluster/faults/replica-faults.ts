/**
 * A fault in which a host comes back from a power cut with a mirrored replica that was rolled back, swapped
 * or removed.
 */
import { recordedGeneration } from '../../../src/config/disks/generations.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

/**
 * If no replica is current, the guest waits for an administrator. The simulated administrator brings the data
 * back after this time.
 */
const administrator_ms = 120_000;

export function spoilReplica(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  const holders = cluster.hosts.filter(({ member, mirrors }) => member && mirrors.ages.generations.size > 0);
  if (holders.length === 0) return;
  const { name: host, member, mirrors } = knobs.pick(holders);
  const disk = knobs.pick([...mirrors.ages.generations.keys()]);
  const node = member!.node_uuid;
  acts.perform({ do: 'replicas', host, disk, change: 'save' });
  let attempts = 30;
  acts.after(1_000, function attempt(): void {
    const saved = mirrors.ages.saved.get(disk)?.number ?? Number.POSITIVE_INFINITY;
    // Wait until the saved copy has an earlier generation, which is the counter by which outdated replicas
    // are detected. As documented, a rollback within the current generation cannot be detected.
    const is_earlier = cluster.hosts
      .filter((each) => each.mirrors.ages.generations.has(disk))
      .every(
        (each) => each.member && (recordedGeneration(each.member.state, disk, node)?.number ?? 0) > saved,
      );
    if (!is_earlier && --attempts > 0) acts.after(1_000, attempt);
    if (!scene.on || !is_earlier || !acts.perform({ do: 'power-off', host })) return;
    acts.perform({
      do: 'replicas',
      host,
      disk,
      change: knobs.pick(['roll-back', 'swap', 'remove'] as const),
    });
    cluster.marks.hit('fault: replica outdated');
    scene.later(knobs.range(1_000, 20_000), { do: 'power-on', host });
    acts.after(
      administrator_ms,
      () => void acts.perform({ do: 'replicas', host, disk, change: 'bring-back' }),
    );
  });
}
