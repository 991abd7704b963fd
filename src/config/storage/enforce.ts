/** The rules of storage pools that hold after every command, whichever opcode has planned it. */

import { poolOf } from '../disk-templates.ts';
import { cluster_key } from '../keys.ts';
import type { Disk } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { nodesUsing } from './pool-contents.ts';
import { overlapText, placeOfPool, placesOverlap, reservedPlaces } from './pool-places.ts';
import { isOnNode, poolOnNode } from './pools.ts';

/** A job may have planned the disk before its pool was removed or lost a node. */
function checkDisk(before: Draft, after: Draft, disk: Disk): void {
  const name = poolOf(disk.dev_type)?.parameter === 'pool' ? undefined : disk.params?.['pool'];
  if (name === undefined && after.cluster().storage_pools === undefined) return;
  const nodes = nodesUsing(after, disk);
  const pool = poolOnNode(after, disk, nodes[0] ?? '');
  if (pool === undefined) return;
  const former = before.get('disks', disk.uuid);
  const is_new = former === undefined || former.params?.['pool'] !== disk.params?.['pool'];
  if (is_new && name !== undefined && name !== pool.name)
    refuse('stale', `the disk is not in storage pool ${name}, which may have been removed meanwhile`);
  const known = is_new ? [] : nodesUsing(before, former);
  for (const node of nodes)
    if (!isOnNode(pool, node) && !known.includes(node))
      refuse('invalid', `node ${after.node(node).name} does not have storage pool ${pool.name}`);
}

export function enforcePools({ before, after }: { readonly before: Draft; readonly after: Draft }): void {
  const cluster = after.get('cluster', cluster_key);
  if (cluster === undefined || cluster.feature_level < 6) return;
  const pools = cluster.storage_pools ?? [];
  const instances = pools.some(({ nodes }) => nodes !== null) ? [...after.writtenKeys('instances')] : [];
  for (const uuid of [
    ...after.writtenKeys('disks'),
    ...instances.flatMap((key) => after.get('instances', key)?.disks ?? []),
  ]) {
    const disk = after.get('disks', uuid);
    if (disk !== undefined) checkDisk(before, after, disk);
  }
  if (
    pools.length === 0 ||
    [...after.writtenKeys('cluster'), ...after.writtenKeys('backup_targets')].length === 0
  )
    return;
  for (const used of reservedPlaces(cluster, after.values('backup_targets')))
    for (const pool of pools)
      if (placesOverlap(pool, used)) refuse('invalid', overlapText(used.location, placeOfPool(pool)));
}
