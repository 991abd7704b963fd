/**
 * Decides which machine an instance gets when it is created from another one. A copy that replaces its
 * original keeps the identity, which is the system UUID, the ID for cloud-init and the disks' serial numbers.
 * Any other copy keeps only the chipset and the places of the devices.
 */

import type { StateView } from '../../../../config/api.ts';
import { dataDisks } from '../../../../config/disks/state-disks.ts';
import { usualSerial, uuidPrefixOf } from '../../../../config/hypervisors/disk-serial.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import { keptModels } from '../../../../config/hypervisors/kvm-buses.ts';
import { uuidFrom } from '../../../../config/instances/generation-id.ts';
import { derivedIdentity, serialOf } from '../../../../config/instances/machine/record.ts';
import {
  holderOfIdentity,
  type MachineWish,
  restoreMachine,
  withFreeSerials,
  withoutIdentity,
} from '../../../../config/instances/machine/saved.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Disk, Instance, Nic, Params } from '../../../../config/model.ts';
import { fillHvParams } from '../../../../config/params.ts';
import type { InstanceBackup } from '../../../verbs/export-verbs.ts';
import { clusterOf } from '../../common/lookup.ts';
import type { DiskRequest } from '../instance-spec.ts';

export const hasMachineRecords = (state: StateView): boolean =>
  levelHas(clusterOf(state).feature_level, 'the record of a machine');

/**
 * Returns the machine in a backup or an export. One of release 0.3.0 or older has none, so it gets the
 * machine that this release derived.
 * @param origin The identity that follows from an old backup's manifest. An old export does not tell it.
 */
export function machineIn(
  { machine, disks, nics }: InstanceBackup,
  origin: Pick<MachineWish, 'system_uuid' | 'cloud_init_id'> = {},
): MachineWish {
  if (machine) return machine;
  return {
    ...origin,
    disks: dataDisks(disks).map(({ uuid }, ordinal) => {
      // Ganeti's exports name their disks after the files.
      const serial = usualSerial(uuid);
      return uuidPrefixOf(serial) === '' ? { ordinal } : { ordinal, serial };
    }),
    nics: nics.map((_nic, ordinal) => ({ ordinal })),
  };
}

/**
 * Removes from the wish what another instance or disk of this cluster has.
 * @param uuid The UUID of the instance that is to get the machine.
 */
export function grantMachine(state: StateView, wish: MachineWish, uuid: string): MachineWish {
  const instances = state.list('instances');
  if (!holderOfIdentity(instances, wish, uuid)) return withFreeSerials(state, wish, uuid);
  // A standby has the UUID of its original, so that may be the very one that is taken.
  const is_free = !holderOfIdentity(instances, derivedIdentity({ uuid }), uuid);
  const own = is_free ? uuid : uuidFrom(['machine', uuid]);
  return { ...withoutIdentity(wish), system_uuid: own, cloud_init_id: own };
}

/** A copy for a test is cut off from the network, and its guest may mount disks by their serial numbers. */
export const machineForTest = (saved: MachineWish): MachineWish => ({
  ...withoutIdentity(saved),
  disks: saved.disks,
});

/** Returns the parameters that a new instance needs so that the defaults here do not change its devices. */
export function modelsToKeep(
  state: StateView,
  wish: MachineWish | undefined,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams'>,
): Params {
  if (!wish?.models || !hasMachineRecords(state) || !hypervisorHas(instance.hypervisor, 'qemu')) return {};
  return keptModels(wish.models, fillHvParams(clusterOf(state), instance));
}

/** Makes the UUIDs of the new disks begin with their serial numbers, so that these need no exception. */
export function withSerials(requests: readonly DiskRequest[], wish: MachineWish | undefined): DiskRequest[] {
  const data = dataDisks(requests);
  return requests.map((request) => {
    const serial = wish?.disks[data.indexOf(request)]?.serial;
    return serial === undefined ? request : { serial: uuidPrefixOf(serial), ...request };
  });
}

/** Returns the field for a new instance. Without a wish, the Raft log gives the instance a new machine. */
export function machineField(
  state: StateView,
  wish: MachineWish | undefined,
  instance: Pick<Instance, 'uuid' | 'rehearsal'>,
  disks: readonly Pick<Disk, 'uuid' | 'role'>[],
  nics: readonly Pick<Nic, 'uuid'>[],
): Pick<Instance, 'machine'> {
  return wish && hasMachineRecords(state) ? { machine: restoreMachine(wish, instance, disks, nics) } : {};
}

/** Returns a warning if an instance was to replace its original, but its guest will notice a difference. */
export function lostIdentity(
  wish: MachineWish | undefined,
  { uuid, hypervisor, hvparams, machine }: Pick<Instance, 'uuid' | 'hypervisor' | 'hvparams' | 'machine'>,
): readonly string[] {
  if (wish?.system_uuid === undefined || !hypervisorHas(hypervisor, 'qemu')) return [];
  if (machine === undefined)
    return wish.system_uuid === uuid || hvparams['smbios_uuid']
      ? []
      : [
          'below feature level 7, the guest sees another system UUID than before; to keep it, run skein cluster upgrade first',
        ];
  if (wish.system_uuid !== machine.system_uuid)
    return [
      'another instance has its identity, so the guest sees a new machine, with another system UUID and other serial numbers of its disks',
    ];
  return machine.disks.flatMap((disk, at) =>
    (wish.disks[at]?.serial ?? serialOf(machine, disk.uuid)) === serialOf(machine, disk.uuid)
      ? []
      : `disk ${at} gets a new serial number, because another disk has its old one; see skein disk list`,
  );
}

/**
 * Returns a warning if `smbios_uuid` names the machine of another instance. Earlier releases allowed that.
 */
export function sharedUuid(
  state: StateView,
  { uuid, hvparams }: Pick<Instance, 'uuid' | 'hvparams'>,
): readonly string[] {
  const system_uuid = String(hvparams['smbios_uuid'] ?? '');
  if (system_uuid === '' || !holderOfIdentity(state.list('instances'), { system_uuid }, uuid)) return [];
  return [
    `another instance has the system UUID ${system_uuid} too; before both run, set -H smbios_uuid=default on one of them`,
  ];
}
