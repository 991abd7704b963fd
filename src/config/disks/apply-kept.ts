/**
 * When a replica of a mirrored disk is replaced, the old one can be kept as a fallback until its successor is
 * in sync. This file keeps and releases such replicas. The list `stale` has all former replicas that still
 * exist, and their nodes delete those that are not also in `kept`. Releasing a replica therefore only removes
 * it from `kept`.
 */

import { disksOf } from '../copies/survivors.ts';
import { usesDrbd } from '../disk-templates.ts';
import { checkLevel, levelHas } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Disk, DiskMirror, Instance, KeptReplica, Node } from '../model.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { releaseAside } from './apply-aside.ts';
import { checkDrbdDisks } from './apply-drbd.ts';
import { protectsDifferences, recordedDifference } from './comparisons.ts';
import { withReplicaOn } from './drbd.ts';
import { choosableNodes, currentNodes, forgetGenerations } from './generations.ts';
import { isKeptOn, isOutOfSyncOn, isReleasedOn, releasedHolders } from './kept-replicas.ts';

/**
 * Which old replicas are kept. `earlier` keeps those that were already kept, `all` also keeps those that are
 * being replaced now, and undefined keeps none.
 */
export type Keep = 'all' | 'earlier' | undefined;

/**
 * The lists `stale` and `kept` of a disk whose replicas are on `nodes` from now on. Empty lists are left out.
 */
export function formerReplicas(
  { iv_name, mirror }: Pick<Disk, 'iv_name'> & { readonly mirror: DiskMirror },
  instance_name: string,
  nodes: readonly string[],
  keep: Keep,
  time: number,
): Pick<DiskMirror, 'stale' | 'kept'> {
  const stale = [...(mirror.stale ?? []), ...mirror.nodes].filter((uuid) => !nodes.includes(uuid));
  if (stale.length > limits.stale_copies)
    refuse(
      'full',
      `${iv_name} of ${instance_name} already has old replicas on ${stale.length - 1} nodes that have not removed them yet`,
    );
  const earlier = keep === undefined ? [] : (mirror.kept ?? []);
  const leaving = (keep === 'all' ? mirror.nodes : []).map(
    (node): KeptReplica => ({ node, time, in_sync: currentNodes(mirror).includes(node) }),
  );
  const kept = [...earlier, ...leaving].filter(({ node }) => stale.includes(node));
  return { ...(stale.length > 0 && { stale }), ...(kept.length > 0 && { kept }) };
}

/**
 * Releases the kept replicas for deletion once every disk of the instance has two good replicas. All are
 * released together, because the instance could not be recovered from only some of its disks.
 */
export function releaseIfInSync(draft: Draft, instance: Instance, time: number): void {
  const disks = disksOf(draft, instance);
  if (
    !disks.every(
      ({ mirror }) => mirror?.in_sync.length === 2 && mirror.own_failed !== true && !mirror.outdated,
    )
  )
    return;
  if (protectsDifferences(draft) && recordedDifference(draft, instance) !== null) return;
  releaseAside(draft, instance);
  for (const disk of disks) {
    const { kept, ...mirror } = disk.mirror!;
    if (kept !== undefined) draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
  }
}

/**
 * Makes the replicas that `node` has kept the only current ones. All others are kept in turn, so that a wrong
 * choice can be corrected. A disk that was added after the replacement must have been created on that node. A
 * secondary replica that is out of sync counts as kept, and so does either replica while the primary one is
 * outdated. Released replicas count too, as long as their node has deleted none of them.
 */
export function promoteKept(draft: Draft, instance: Instance, node: Node, time: number): void {
  checkLevel('a kept replica', draft.cluster().feature_level);
  const disks = disksOf(draft, instance);
  const is_secondary =
    levelHas(draft.cluster().feature_level, 'a failover to a replica that is out of sync') &&
    isOutOfSyncOn(disks, node.uuid);
  const is_chosen = choosableNodes(draft, instance).includes(node.uuid);
  const has_none = !is_secondary && !is_chosen && !disks.some(({ mirror }) => isKeptOn(mirror, node.uuid));
  const is_partial = has_none || disks.some(({ mirror }) => isReleasedOn(mirror, node.uuid));
  if (is_partial && !releasedHolders(draft, instance).includes(node.uuid))
    refuse('invalid', `node ${node.name} has no kept replica of instance ${instance.name}`);
  continueOn(draft, instance, node, time);
}

/** Makes the replicas on `node` the only current ones, and keeps all others. */
export function continueOn(draft: Draft, instance: Instance, node: Node, time: number): void {
  const nodes = [node.uuid];
  for (const disk of disksOf(draft, instance)) {
    const epoch = disk.mirror!.epoch + 1;
    const former = formerReplicas({ ...disk, mirror: disk.mirror! }, instance.name, nodes, 'all', time);
    const logical_id = usesDrbd(disk.dev_type) ? withReplicaOn(disk.logical_id, node.uuid) : disk.logical_id;
    const after = { ...disk, logical_id, mirror: { nodes, epoch, in_sync: nodes, since: epoch, ...former } };
    checkDrbdDisks(draft, [after]);
    forgetGenerations(draft, disk.uuid);
    draft.put('disks', disk.uuid, touched(after, time));
  }
}

/**
 * Forgets the kept replicas of a node that is being removed from the cluster.
 * @throws a refusal if the node keeps a replica and is still healthy and not marked offline
 */
export function forgetKeptReplicas(draft: Draft, node: Node, time: number): void {
  for (const { disk, node: holder } of [...draft.values('aside_replicas')])
    if (holder === node.uuid) draft.delete('aside_replicas', disk);
  for (const disk of draft.find('disks', `stale ${node.uuid}`)) {
    if (!isKeptOn(disk.mirror, node.uuid)) continue;
    if (!node.offline && node.health === 'member')
      refuse(
        'in-use',
        `node ${node.name} cannot be removed: it keeps a replica of instance ${draft.instance(disk.instance).name} until the new one is in sync; wait for that, or mark the node offline`,
      );
    const { stale: all_stale = [], kept: all_kept = [], ...rest } = disk.mirror!;
    const stale = all_stale.filter((uuid) => uuid !== node.uuid);
    const kept = all_kept.filter((replica) => replica.node !== node.uuid);
    const mirror = { ...rest, ...(stale.length > 0 && { stale }), ...(kept.length > 0 && { kept }) };
    draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
  }
}
