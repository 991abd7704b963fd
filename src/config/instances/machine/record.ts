/**
 * Keeps the record of a machine in line with its instance's devices, so that adding, removing or replacing
 * one device changes nothing about the others. Every node runs this while it applies the Raft log, so the
 * results must never change.
 */

import { identityOf } from '../../backups/backup-owner.ts';
import { usualSerial } from '../../hypervisors/disk-serial.ts';
import { hypervisorHas } from '../../hypervisors/index.ts';
import { chipsetOf } from '../../hypervisors/kvm-buses.ts';
import { cluster_key } from '../../keys.ts';
import type { Instance } from '../../model.ts';
import { fillHvParams } from '../../params.ts';
import type { TableReader } from '../../store/table-reader.ts';
import { type Machine, ordinal_count, type Place, type PlacedDevice } from './schemas.ts';

type Reader = Pick<TableReader, 'get'>;
export type MachineOwner = Pick<
  Instance,
  | 'uuid'
  | 'original_uuid'
  | 'rehearsal'
  | 'machine'
  | 'hypervisor'
  | 'os'
  | 'hvparams'
  | 'disks'
  | 'nics'
  | 'devices'
>;

export const serialOf = ({ serials = {} }: Pick<Machine, 'serials'>, disk_uuid: string): string =>
  Object.hasOwn(serials, usualSerial(disk_uuid)) ? serials[usualSerial(disk_uuid)]! : usualSerial(disk_uuid);

export function withSerial(machine: Machine, disk_uuid: string, serial: string | undefined): Machine {
  if (serial === undefined || serial === serialOf(machine, disk_uuid)) return machine;
  return { ...machine, serials: { ...machine.serials, [usualSerial(disk_uuid)]: serial } };
}

/** Returns the device's place as a field, to be spread into its specification. */
export function placeIn(devices: readonly PlacedDevice[] | undefined, uuid: string): { place?: Place } {
  const { uuid: _uuid, ...place } = devices?.find((each) => each.uuid === uuid) ?? {};
  return 'ordinal' in place ? { place } : {};
}

/** The name that cloud-init gives a NIC. */
export const nicName = (ordinal: number): string => `eth${ordinal}`;
export const ordinalIn = (nic_name: string): number => Number(nic_name.slice('eth'.length));

/**
 * Gives each device its known place, or a new ordinal. That follows the ordinal of the device before it, so
 * that an appended disk does not become the guest's first one only because there is a gap.
 */
function withOrdinals(
  uuids: readonly string[],
  known: readonly (PlacedDevice | undefined)[],
): readonly PlacedDevice[] {
  const free = new Set(Array(ordinal_count).keys());
  // A record from a backup is untrusted, and may have one ordinal twice.
  const kept = known.map((device) => (device && free.delete(device.ordinal) ? device : undefined));
  let previous = -1;
  return uuids.map((uuid, at) => {
    const unused = [...free];
    const place = kept[at] ?? { ordinal: unused.find((each) => each > previous) ?? unused[0]! };
    free.delete(place.ordinal);
    previous = place.ordinal;
    return { ...place, uuid };
  });
}

/** Gives the devices with these UUIDs their known places, and places the others. */
export const placeDevices = (
  uuids: readonly string[],
  known: readonly PlacedDevice[],
): readonly PlacedDevice[] =>
  withOrdinals(
    uuids,
    uuids.map((uuid) => known.find((each) => each.uuid === uuid)),
  );

/** A disk that replaces another one, as in a conversion, takes over its place. */
export function placeDisks(
  uuids: readonly string[],
  known: readonly PlacedDevice[],
): readonly PlacedDevice[] {
  const gone = new Set(known.filter(({ uuid }) => !uuids.includes(uuid)));
  function predecessorOf(uuid: string): PlacedDevice | undefined {
    const found = [...gone].find((each) => usualSerial(each.uuid) === usualSerial(uuid));
    if (found) gone.delete(found);
    return found;
  }
  return withOrdinals(
    uuids,
    uuids.map((uuid) => known.find((each) => each.uuid === uuid) ?? predecessorOf(uuid)),
  );
}

/** The identity that every release gives a guest without a record. */
export const derivedIdentity = (
  instance: Pick<Instance, 'uuid' | 'original_uuid' | 'rehearsal'>,
): Pick<Machine, 'system_uuid' | 'cloud_init_id'> => ({
  system_uuid: instance.uuid,
  cloud_init_id: instance.rehearsal?.identity ?? identityOf(instance),
});

/**
 * Returns the instance's record, fitted to the devices and parameters that it has now. An instance without a
 * record gets the machine that a start without one would give it.
 */
export function machineOf(state: Reader, instance: MachineOwner): Machine {
  const blank: Machine = { ...derivedIdentity(instance), disks: [], nics: [] };
  const { chipset: _chipset, is_chipset_named: _named, ...known } = instance.machine ?? blank;
  const cluster = state.get('cluster', cluster_key);
  const chipset =
    cluster && hypervisorHas(instance.hypervisor, 'qemu') && chipsetOf(fillHvParams(cluster, instance));
  return {
    ...known,
    ...(chipset && { chipset }),
    ...(chipset && 'machine_version' in instance.hvparams && { is_chipset_named: true }),
    disks: placeDisks(
      instance.disks.filter((uuid) => state.get('disks', uuid)?.role === undefined),
      known.disks,
    ),
    nics: placeDevices(
      instance.nics.map(({ uuid }) => uuid),
      known.nics,
    ),
  };
}
