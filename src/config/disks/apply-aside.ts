/**
 * Records the secondary replicas that are set aside while their successors are built on the same node
 * (docs/internals/deletion.md, "Setting a replica aside"). A node renames a replica only while the disk lists
 * that node as stale, so that no primary writes to it.
 */

import { disksOf } from '../copies/survivors.ts';
import { usesDiskGate } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import type { Disk, DiskMirror, Instance, KeptReplica } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { usableAside } from './aside-replicas.ts';
import { currentNodes, forgetGenerations } from './generations.ts';
import type { AsideReplica } from './tables.ts';
import { volumeSpec } from './volume.ts';

export function setAsideStatus(draft: Draft, record: AsideReplica, status: AsideReplica['status']): void {
  draft.put('aside_replicas', record.disk, { ...record, status });
}

/** Has the secondary node rename its replicas instead of deleting them. Call it before they are dropped. */
export function setAside(draft: Draft, instance: Instance, time: number): void {
  checkLevel('a replica that is set aside', draft.cluster().feature_level);
  for (const [index, disk] of disksOf(draft, instance).entries()) {
    const { uuid, dev_type, mirror } = disk;
    const node = mirror?.nodes.find((each) => each !== instance.owner.node);
    if (!mirror || node === undefined || !usesDiskGate(dev_type) || draft.get('aside_replicas', uuid))
      refuse('invalid', `the secondary replica of ${disk.iv_name} of ${instance.name} cannot be set aside`);
    draft.put('aside_replicas', uuid, {
      disk: uuid,
      instance: instance.uuid,
      log_index: draft.index,
      node,
      time,
      in_sync: currentNodes(mirror).includes(node),
      dev_type,
      volume: volumeSpec(disk, instance.name, index),
      status: 'leaving',
    });
  }
}

export function releaseAside(draft: Draft, { disks }: Instance): void {
  for (const record of disks.flatMap((uuid) => draft.get('aside_replicas', uuid) ?? []))
    if (record.status !== 'released') setAsideStatus(draft, record, 'released');
}

/** Lists the node as stale, and no longer as the secondary. With `replica`, it keeps what it has. */
function retire(draft: Draft, disk: Disk, node: string, replica: KeptReplica | null, time: number): void {
  const { even: _even, doubted: _doubted, outdated = [], kept: before = [], ...rest } = disk.mirror!;
  const nodes = rest.nodes.filter((each) => each !== node);
  const faults = outdated.filter((each) => each.node !== node);
  const kept = [...before.filter((each) => each.node !== node), ...(replica ? [replica] : [])];
  const epoch = rest.epoch + 1;
  const mirror: DiskMirror = {
    ...(rest.nodes.includes(node)
      ? { ...rest, nodes, in_sync: nodes, epoch, since: epoch }
      : {
          ...rest,
          ...(disk.mirror!.even && { even: true }),
          ...(disk.mirror!.doubted && { doubted: true }),
        }),
    stale: [...new Set([...(rest.stale ?? []), node])],
    ...(faults.length > 0 && { outdated: faults }),
    ...(kept.length > 0 && { kept }),
  };
  if (rest.nodes.includes(node)) forgetGenerations(draft, disk.uuid, nodes[0]);
  draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
}

const of_record = { disk: is.id, log_index: is.count };

export const aside_commands = {
  /**
   * Has the node put the replicas that it has set aside back in their places. Their unfinished successors
   * stop being the secondary replicas, but are not deleted.
   */
  'aside-return': command({
    level: 7,
    fields: { uuid: is.id, node: is.id },
    apply(draft, { uuid, node, time }): void {
      const instance = draft.instance(uuid);
      const records = usableAside(draft, instance).filter((record) => record.node === node);
      if (records.length === 0 || records.some(({ status }) => status === 'leaving'))
        refuse('stale', `the node has no replica of instance ${instance.name} that is set aside`);
      for (const disk of disksOf(draft, instance)) {
        const record = records.find((each) => each.disk === disk.uuid);
        const in_sync = currentNodes(disk.mirror!).includes(node);
        if (record !== undefined) {
          setAsideStatus(draft, record, 'returning');
          retire(draft, disk, node, null, time);
        } else if (disk.mirror!.nodes.includes(node))
          retire(draft, disk, node, { node, time, in_sync }, time);
      }
    },
  }),
  /** Records that the replica is back in its place, where it is an ordinary kept replica. */
  'aside-returned': command({
    level: 7,
    fields: of_record,
    apply(draft, { disk: uuid, log_index, time }): void {
      const [record, disk] = [draft.get('aside_replicas', uuid), draft.get('disks', uuid)];
      if (record?.log_index !== log_index || record.status !== 'returning' || !disk?.mirror) return;
      const { node, in_sync } = record;
      setAsideStatus(draft, record, 'returned');
      retire(draft, disk, node, { node, time: record.time, in_sync }, time);
    },
  }),
  /** Records that the node no longer has the volumes that it had set aside. */
  'aside-gone': command({
    level: 7,
    fields: of_record,
    apply(draft, { disk, log_index }): void {
      if (draft.get('aside_replicas', disk)?.log_index === log_index) draft.delete('aside_replicas', disk);
    },
  }),
};
