/** Describes the losses around a replica that is set aside, for the rule in rule.ts. */

import { asideVolume, isAsideReleased } from '../disks/aside-replicas.ts';
import type { AsideReplica } from '../disks/tables.ts';
import type { Instance } from '../model.ts';
import type { Basis, Loss, Survivor } from './rule.ts';
import { copyOf, currentCopies, disksOf, nodeName, type Reader } from './survivors.ts';

const textOf = (state: Reader, { volume, node }: AsideReplica): string =>
  `the former replica of disk/${volume.index} of ${volume.instance_name} on node ${nodeName(state, node)}`;

/** The deletion of the volumes that were set aside. */
export function lossOfAside(state: Reader, record: AsideReplica): Loss {
  const now = state.get('aside_replicas', record.disk);
  const instance = state.get('instances', record.instance);
  function basis(): Basis {
    if (now?.log_index !== record.log_index || !isAsideReleased(state, now))
      return { kind: 'survivors', parts: [[]] };
    if (instance === undefined) return { kind: 'asked' };
    const parts = disksOf(state, instance).map((disk) => currentCopies(state, disk, record.node));
    return { kind: 'survivors', parts };
  }
  return {
    copy: { id: record.disk, node: record.node, generation: record.log_index },
    text: textOf(state, record),
    instance: instance?.uuid ?? '',
    owner_epoch: instance?.owner.epoch ?? 0,
    basis: basis(),
    remedy: 'it is deleted when that copy has been checked',
  };
}

/** The user has asked to leave the unfinished secondary replicas, but only for former ones that exist. */
export function lossOfUnfinished(
  state: Reader,
  instance: Instance,
  node: string,
  records: readonly AsideReplica[],
): Loss {
  function survivor(record: AsideReplica): Survivor {
    const spec = asideVolume(record.volume, 'kept');
    const place = { kind: 'volume', template: record.dev_type, spec } as const;
    return { id: spec.uuid, node, generation: 0, text: textOf(state, record), place, defect: null };
  }
  const waiting = records.filter(({ status }) => status === 'kept');
  return {
    copy: copyOf(state, instance.disks[0] ?? '', node),
    text: `the unfinished replica of ${instance.name} on node ${nodeName(state, node)}`,
    instance: instance.uuid,
    owner_epoch: instance.owner.epoch,
    basis: { kind: 'survivors', parts: waiting.map((record) => [survivor(record)]) },
    remedy: `see skein instance why ${instance.name}`,
  };
}
