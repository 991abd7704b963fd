/**
 * Functions on replaced replicas that are kept as a fallback until their successor is in sync
 * (docs/internals/deletion.md). They have no side effects.
 */

import { usesDiskGate } from '../disk-templates.ts';
import { cluster_key } from '../keys.ts';
import { levelHas } from '../levels.ts';
import type { Disk, DiskMirror, Instance, KeptReplica } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { isChangingPlace, usableAside } from './aside-replicas.ts';

export function isKeptOn(mirror: DiskMirror | undefined, node: string): boolean {
  return mirror?.kept?.some((replica) => replica.node === node) === true;
}

/** Whether the node has an old replica that it should now delete. */
export function isReleasedOn(mirror: DiskMirror | undefined, node: string): boolean {
  return mirror?.stale?.includes(node) === true && !isKeptOn(mirror, node);
}

/**
 * Returns the nodes that still have released `mirror` replicas of all disks. They delete them only when a
 * current replica has answered, so they stay if the current ones are lost first.
 */
export function releasedHolders(state: Pick<TableReader, 'get'>, { disks }: Instance): readonly string[] {
  if (!levelHas(state.get('cluster', cluster_key)?.feature_level ?? 1, 'a failover to a released replica'))
    return [];
  const all = disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const isComplete = (node: string): boolean =>
    all.every(
      ({ uuid, dev_type, mirror }) =>
        usesDiskGate(dev_type) && isReleasedOn(mirror, node) && !isChangingPlace(state, uuid, node),
    );
  return all[0]?.mirror?.stale?.filter(isComplete) ?? [];
}

/**
 * Returns one entry for each node that keeps old replicas of the instance, the oldest first. An entry has
 * `in_sync` if the replicas of all disks were in sync when they were replaced.
 */
export function keptReplicas(
  state: Pick<TableReader, 'get'>,
  { disks, owner }: Pick<Instance, 'disks'> & Partial<Pick<Instance, 'owner'>>,
): readonly KeptReplica[] {
  const aside = owner === undefined ? [] : usableAside(state, { disks, owner });
  const all = [
    ...aside.map(({ node, time, in_sync }) => ({ node, time, in_sync })),
    ...disks
      .flatMap((uuid) => state.get('disks', uuid)?.mirror?.kept ?? [])
      .filter(({ node }) => !aside.some((record) => record.node === node)),
  ];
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
