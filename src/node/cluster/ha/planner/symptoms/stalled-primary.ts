/**
 * The symptoms of a mirrored guest whose primary node's storage hangs or is full
 * (docs/internals/mirror.md, "Hung storage").
 */
import { byUuid } from '../../../../../config/by-uuid.ts';
import type { Disk, Node } from '../../../../../config/model.ts';
import { poolOfDisk } from '../../../../../config/storage/pools.ts';
import { primaryStall } from '../../../../../ops/opcodes/disk/stalled-storage.ts';
import { knownPools } from '../../../../../ops/planning/node-pools.ts';
import type { HaWorld } from '../../world.ts';
import { type Hindrance, migrate, restartElsewhere, type Subject, type Symptom } from '../symptom.ts';

/** With less free space than this on its new node, a guest with larger disks would soon pause again. */
const min_free_mib = 256;

export function stalledPrimary(subject: Subject): Symptom | null {
  const { world, instance, owner, disks, report } = subject;
  const stall = subject.is_observed ? primaryStall(instance, report) : undefined;
  const target = byUuid(world.nodes, disks[0]?.mirror?.nodes.find((uuid) => uuid !== owner.uuid) ?? '');
  if (stall === undefined || target === undefined) return null;
  if (stall !== 'full') {
    const text = `the storage of ${owner.name} does not answer`;
    const reason = `${text}; the replica on ${target.name} is in sync`;
    const hindrance: Hindrance | null =
      stall === 'stalled' ? { cause: 'unknown', text: 'the storage gets two minutes to answer' } : null;
    const remedy = { ...restartElsewhere(), target, reason, hindrance };
    return { cause: 'hung-primary', text, harm: 'stalled', remedies: [remedy] };
  }
  const text = `the storage of ${owner.name} is full`;
  const hindrance: Hindrance | null = hasFreeSpace(subject, target)
    ? null
    : { cause: 'no-target', text: `${target.name} has too little free space as well` };
  // A restart would lose the writes that the paused guest holds.
  const remedy = { ...migrate(), reason: `${text}, and ${target.name} has free space`, hindrance };
  return { cause: 'full-primary', text, harm: 'stalled', remedies: [remedy] };
}

function hasFreeSpace({ world, instance, disks, owner, report }: Subject, target: Node): boolean {
  const full = report?.guests.find(({ uuid }) => uuid === instance.uuid)?.full_disks ?? [];
  const size_mib = disks.reduce((sum, { size }) => sum + size, 0);
  return disks.every((disk, index) => {
    const free_mib = freeFor(world, disk, target);
    if (!full.includes(index)) return free_mib === undefined || free_mib > 0;
    // Storage can refuse writes although it reports free space. Requiring more space on the target keeps the
    // guest from moving back and forth in that case.
    return (
      free_mib !== undefined &&
      free_mib >= Math.min(size_mib, min_free_mib) &&
      free_mib > (freeFor(world, disk, owner) ?? 0)
    );
  });
}

/** Returns the space that writes to the disk can still take on the node, if they take any and it is known. */
function freeFor({ cluster, groups, live }: HaWorld, disk: Disk, node: Node): number | undefined {
  const [group, report] = [byUuid(groups, node.group), live.get(node.uuid)];
  const pool = poolOfDisk(cluster, disk, group);
  // A logical volume runs out of space only in a thin pool.
  if (pool?.kind === 'vg')
    return pool.origin === 'named' ? undefined : report?.volume_group?.thin_pool?.free_disk_mib;
  return pool && knownPools(cluster, group, node.uuid, report).get(pool.name)?.report?.free_disk_mib;
}
