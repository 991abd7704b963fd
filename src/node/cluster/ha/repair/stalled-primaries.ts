/**
 * Decides how to repair a mirrored guest whose primary node's storage hangs or is full
 * (docs/internals/hung-primary.md).
 */
import { byUuid } from '../../../../config/by-uuid.ts';
import { waitsForHost } from '../../../../config/ha/planned-shutdown.ts';
import {
  autorepairPolicy,
  nodesInSync,
  permitsFailover,
  permitsMigration,
} from '../../../../config/ha/protected.ts';
import type { Disk, Instance, Node } from '../../../../config/model.ts';
import { fillBeParams } from '../../../../config/params.ts';
import { poolOfDisk } from '../../../../config/storage/pools.ts';
import { primaryStall } from '../../../../ops/opcodes/disk/stalled-storage.ts';
import { canMigrate } from '../../../../ops/planning/can-migrate.ts';
import { knownPools } from '../../../../ops/planning/node-pools.ts';
import { isHealthy } from '../evidence.ts';
import type { HaAction } from '../ha-types.ts';
import type { HaWorld } from '../world.ts';

/** With less free space than this on its new node, a guest with larger disks would soon pause again. */
const min_free_mib = 256;

export function leaveStalledPrimary(
  world: HaWorld,
  instance: Instance,
  owner: Node,
): Extract<HaAction, { type: 'failover' }> | null {
  const stall = primaryStall(instance, world.live.get(owner.uuid));
  if (stall === undefined || stall === 'stalled') return null;
  if (!isHealthy(world, owner) || owner.boot !== instance.owner.boot || waitsForHost(instance, owner))
    return null;
  const disks = instance.disks.flatMap((uuid) => byUuid(world.disks, uuid) ?? []);
  const in_sync = nodesInSync(disks);
  const target = world.nodes.find(({ uuid }) => uuid !== owner.uuid && in_sync?.has(uuid));
  if (target === undefined || target.drained || !isHealthy(world, target)) return null;
  const group = byUuid(world.groups, owner.group) ?? null;
  const policy = autorepairPolicy(world.cluster, group, instance, world.wall_s, owner);
  const action = { type: 'failover', instance: instance.uuid, target: target.uuid } as const;
  if (stall !== 'full') {
    const reason = `the storage of ${owner.name} does not answer; the replica on ${target.name} is in sync`;
    return permitsFailover(policy) ? { ...action, reason } : null;
  }
  // A restart would lose the writes that the paused guest holds.
  const is_live =
    canMigrate(world.cluster, instance) && !fillBeParams(world.cluster, instance).always_failover;
  if (!is_live || !permitsMigration(policy) || !hasFreeSpace(world, instance, disks, owner, target))
    return null;
  return {
    ...action,
    live: true,
    reason: `the storage of ${owner.name} is full, and ${target.name} has free space`,
  };
}

function hasFreeSpace(
  world: HaWorld,
  instance: Instance,
  disks: readonly Disk[],
  owner: Node,
  target: Node,
): boolean {
  const full =
    world.live.get(owner.uuid)?.guests.find(({ uuid }) => uuid === instance.uuid)?.full_disks ?? [];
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
