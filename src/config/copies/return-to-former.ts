/**
 * Returns an instance to the disks that a move or a conversion has left behind, because their successors are
 * lost. Only an administrator asks for this, since the guest may have written to the successors.
 */

import { utcTime } from '../../text/utc-time.ts';
import { continueOn } from '../disks/apply-kept.ts';
import { deleteDisk } from '../disks/generations.ts';
import type { FormerDisks } from '../disks/tables.ts';
import { checkLevel } from '../levels.ts';
import type { Instance, Node } from '../model.ts';
import { snapshotsOf } from '../snapshots/snapshots.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import { formerDisksOf, isCompleteOn, noteFormerDisks } from './former-disks.ts';
import type { Loss } from './rule.ts';
import { copyOf, disksOf, nodeName, type Reader, survivorOn } from './survivors.ts';

/** Says which nodes still have former disks of the instance, and how to return to them. */
export function waysBack(state: TableReader, { uuid, name, owner }: Instance): readonly string[] {
  return formerDisksOf(state.list('former_disks'), uuid).flatMap((record) =>
    [...new Set(record.volumes.map(({ node }) => node ?? owner.node))]
      .filter((node) => isCompleteOn(record, node))
      .map((node) => nodeName(state, node))
      .map(
        (node) =>
          `node ${node} keeps the disks that ${name} had until ${utcTime(record.time)}; if the present disks are lost for good, to use those and lose all later writes: skein instance failover --from-kept-replica -n ${node} ${name}`,
      ),
  );
}

/** The user has asked for the loss of the later writes, but not for an instance without disks. */
export function lossOfSuccessors(state: Reader, instance: Instance, record: FormerDisks, node: string): Loss {
  const { uuid, name, owner } = instance;
  return {
    copy: copyOf(state, instance.disks[0] ?? '', owner.node),
    text: `the data of ${name} on node ${nodeName(state, owner.node)}`,
    instance: uuid,
    owner_epoch: owner.epoch,
    basis: { kind: 'survivors', parts: record.disks.map((disk) => [survivorOn(state, disk, node, null)]) },
    remedy: `see skein instance why ${name}`,
  };
}

/** Returns the instance with its former disks. The caller must make `node` its owner. */
export function returnToFormer(
  draft: Draft,
  before: Instance,
  id: string,
  node: Node,
  time: number,
): Instance {
  checkLevel('the former disks of an instance', draft.cluster().feature_level);
  const record = draft.get('former_disks', id);
  if (record?.instance !== before.uuid || !isCompleteOn(record, node.uuid))
    refuse('stale', `node ${node.name} no longer has the former disks of instance ${before.name}`);
  draft.delete('former_disks', id);
  const is_back = new Set(record.disks.map(({ uuid }) => uuid));
  const disks = record.order.filter((uuid) => is_back.has(uuid) || before.disks.includes(uuid));
  // The disks that are given up now are deleted like any former disks, so only beside a proven successor.
  const given_up = disksOf(draft, before).filter(({ uuid }) => is_back.has(uuid) || !disks.includes(uuid));
  noteFormerDisks(draft, before, given_up, [...is_back], time);
  for (const uuid of before.disks) if (!disks.includes(uuid)) deleteDisk(draft, uuid);
  for (const disk of record.disks) {
    if (!disks.includes(disk.uuid)) continue;
    const volumes = record.volumes.filter((volume) => volume.disk === disk.uuid);
    const nodes = volumes.flatMap((volume) => volume.node ?? []);
    const in_sync = volumes.flatMap((volume) => (volume.behind ? [] : (volume.node ?? [])));
    const mirror = disk.mirror && { mirror: { ...disk.mirror, nodes, in_sync, stale: [], kept: [] } };
    draft.put('disks', disk.uuid, touched({ ...disk, ...mirror }, time));
  }
  const { overwritten_by: _of_the_successors, ...rest } = before;
  const after: Instance = { ...rest, disks, disk_template: record.disks[0]!.dev_type };
  if (record.disks[0]!.mirror) continueOn(draft, after, node, time);
  // The node could not delete the snapshots that had moved with the disks either.
  for (const snapshot of snapshotsOf(draft, before.uuid))
    if (snapshot.copies[node.uuid] === 'stale')
      draft.put('snapshots', snapshot.uuid, {
        ...snapshot,
        copies: { ...snapshot.copies, [node.uuid]: 'complete' },
      });
  return after;
}
