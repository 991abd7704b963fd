/**
 * Functions on replaced replicas that are kept as a fallback until their successor is in sync
 * (docs/internals/deletion.md). They have no side effects.
 */

import { usesDiskGate } from '../disk-templates.ts';
import type { Disk, DiskMirror, Instance, KeptReplica } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

export function isKeptOn(mirror: DiskMirror | undefined, node: string): boolean {
  return mirror?.kept?.some((replica) => replica.node === node) === true;
}

/** Whether the node has an old replica that it should now delete. */
export function isReleasedOn(mirror: DiskMirror | undefined, node: string): boolean {
  return mirror?.stale?.includes(node) === true && !isKeptOn(mirror, node);
}

/**
 * Returns one entry for each node that keeps old replicas of the instance, the oldest first. An entry has
 * `in_sync` if the replicas of all disks were in sync when they were replaced.
 */
export function keptReplicas(
  state: Pick<TableReader, 'get'>,
  { disks }: Pick<Instance, 'disks'>,
): readonly KeptReplica[] {
  const all = disks.flatMap((uuid) => state.get('disks', uuid)?.mirror?.kept ?? []);
  return [...Map.groupBy(all, ({ node }) => node).values()].map((replicas) => ({
    ...replicas[0]!,
    in_sync: replicas.every(({ in_sync }) => in_sync),
  }));
}

/**
 * Whether a kept replica can become the secondary again without being deleted first. DRBD refuses a peer
 * whose generation it has forgotten, so its replica is always re-created.
 */
export function isReusable({ dev_type, mirror }: Pick<Disk, 'dev_type' | 'mirror'>, node: string): boolean {
  return usesDiskGate(dev_type) && isKeptOn(mirror, node);
}

/** Whether the node has the secondary `mirror` replicas of these disks, and one of them is out of sync. */
export function isOutOfSyncOn(disks: readonly Pick<Disk, 'dev_type' | 'mirror'>[], node: string): boolean {
  return (
    disks.every(({ dev_type, mirror }) => usesDiskGate(dev_type) && mirror?.nodes.includes(node)) &&
    disks.some(({ mirror }) => !mirror?.in_sync.includes(node))
  );
}
