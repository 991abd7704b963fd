/** Carries a machine from one instance to another, through a backup, an export, a move or a clone. */

import { usualSerial } from '../../hypervisors/disk-serial.ts';
import { deviceModels } from '../../hypervisors/kvm-buses.ts';
import { cluster_key } from '../../keys.ts';
import type { Disk, Instance, Nic } from '../../model.ts';
import { fillHvParams } from '../../params.ts';
import type { TableReader } from '../../store/table-reader.ts';
import { derivedIdentity, type MachineOwner, machineOf, serialOf, withSerial } from './record.ts';
import type { Machine, SavedMachine } from './schemas.ts';

/** A machine for a new instance. If it has no identity, the instance gets one of its own. */
export type MachineWish = Omit<SavedMachine, 'system_uuid' | 'cloud_init_id'> & Partial<SavedMachine>;

export function saveMachine(state: Pick<TableReader, 'get'>, instance: MachineOwner): SavedMachine {
  const machine = machineOf(state, instance);
  const { system_uuid, cloud_init_id, chipset, controllers } = machine;
  const cluster = state.get('cluster', cluster_key);
  return {
    system_uuid,
    cloud_init_id,
    ...(chipset && cluster && { chipset, models: deviceModels(fillHvParams(cluster, instance)) }),
    ...(controllers && { controllers }),
    disks: machine.disks.map(({ uuid, ...place }) => ({ ...place, serial: serialOf(machine, uuid) })),
    nics: machine.nics.map(({ uuid: _uuid, ...place }) => place),
    ...(instance.devices && { devices: instance.devices.map(({ member: _tie, ...device }) => device) }),
  };
}

/** A copy has the same devices in the same places, so that its operating system finds them. */
export function withoutIdentity({
  system_uuid: _uuid,
  cloud_init_id: _id,
  disks,
  ...layout
}: MachineWish): MachineWish {
  return { ...layout, disks: disks.map(({ serial: _own, ...place }) => place) };
}

/**
 * Returns the record for an instance with these devices. The Raft log adds the devices that the wish lacks.
 */
export function restoreMachine(
  { disks: saved_disks, nics: saved_nics, models: _parameters, devices: _pools, ...rest }: MachineWish,
  { uuid, rehearsal }: Pick<Instance, 'uuid' | 'rehearsal'>,
  disks: readonly Pick<Disk, 'uuid' | 'role'>[],
  nics: readonly Pick<Nic, 'uuid'>[],
): Machine {
  const pairs = disks
    .filter(({ role }) => role === undefined)
    .flatMap((disk, at) => (saved_disks[at] ? [{ ...saved_disks[at], uuid: disk.uuid }] : []));
  const machine: Machine = {
    ...derivedIdentity({ uuid, ...(rehearsal && { rehearsal }) }),
    ...rest,
    disks: pairs.map(({ serial: _serial, ...device }) => device),
    nics: nics.flatMap((nic, at) => (saved_nics[at] ? [{ ...saved_nics[at], uuid: nic.uuid }] : [])),
  };
  return pairs.reduce((all, disk) => withSerial(all, disk.uuid, disk.serial), machine);
}

/**
 * Returns the instance whose guest has this system UUID or this ID for cloud-init. A rehearsal's copy does
 * not count, because it is cut off from everything else.
 */
export function holderOfIdentity(
  instances: Iterable<Instance>,
  { system_uuid, cloud_init_id }: Pick<MachineWish, 'system_uuid' | 'cloud_init_id'>,
  except?: string,
): Instance | undefined {
  for (const instance of instances) {
    if (instance.uuid === except || instance.rehearsal) continue;
    const own = instance.machine ?? derivedIdentity(instance);
    const seen = instance.hvparams['smbios_uuid'] || own.system_uuid;
    if ([own.system_uuid, seen].includes(system_uuid ?? '') || own.cloud_init_id === cloud_init_id)
      return instance;
  }
  return undefined;
}

/** Drops the serial numbers that disks of this cluster have, such as a disk that was detached before. */
export function withFreeSerials(
  state: Pick<TableReader, 'list'>,
  wish: MachineWish,
  except: string,
): MachineWish {
  if (wish.disks.every(({ serial }) => serial === undefined)) return wish;
  const others = state.list('disks').filter(({ instance }) => instance !== except);
  const taken = new Set(others.map(({ uuid }) => usualSerial(uuid)));
  const disks = wish.disks.map(({ serial, ...place }) =>
    serial === undefined || taken.has(serial) ? place : { ...place, serial },
  );
  return { ...wish, disks };
}
