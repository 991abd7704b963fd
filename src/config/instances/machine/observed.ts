/** Corrects the record of a machine by what the guest's host has found. */

import { placeNics, withSerial } from './record.ts';
import type { Address, Machine, Observation, PlacedDevice } from './schemas.ts';

const isSame = (a: Address | undefined, b: Address | undefined): boolean =>
  a !== undefined && a.bus === b?.bus && a.slot === b.slot;

/** A running guest is always right. A prediction for a stopped one only fills gaps. */
function addressOf(
  { uuid, address }: PlacedDevice,
  all: readonly PlacedDevice[],
  { is_running, devices }: Observation,
): Address | undefined {
  const found = devices.find((each) => each.uuid === uuid)?.address;
  if (!is_running) return address ?? (all.some((other) => isSame(other.address, found)) ? undefined : found);
  const is_taken = all.some((other) =>
    isSame(address, devices.find((each) => each.uuid === other.uuid)?.address),
  );
  return found ?? (is_taken ? undefined : address);
}

/** A NIC that the guest has not named keeps its ordinal, unless another NIC turns out to have that name. */
function withNames(nics: readonly PlacedDevice[], { devices }: Observation): readonly PlacedDevice[] {
  const named = nics.map((nic) => devices.find(({ uuid }) => uuid === nic.uuid)?.ordinal);
  const known = nics.flatMap((nic, at) =>
    named[at] === undefined && named.includes(nic.ordinal)
      ? []
      : { ...nic, ordinal: named[at] ?? nic.ordinal },
  );
  const placed = placeNics(
    nics.map(({ uuid }) => uuid),
    known,
  );
  return nics.map((nic, at) => ({ ...nic, ordinal: placed[at]!.ordinal }));
}

export function withObserved(machine: Machine, seen: Observation): Machine {
  const all = [...machine.disks, ...machine.nics];
  function located(device: PlacedDevice): PlacedDevice {
    const address = addressOf(device, all, seen);
    return { uuid: device.uuid, ordinal: device.ordinal, ...(address && { address }) };
  }
  const corrected: Machine = {
    ...machine,
    ...(seen.chipset && !machine.is_chipset_named && { chipset: seen.chipset }),
    disks: machine.disks.map(located),
    nics: withNames(machine.nics.map(located), seen),
  };
  return seen.devices
    .filter(({ uuid }) => machine.disks.some((disk) => disk.uuid === uuid))
    .reduce((record, { uuid, serial }) => withSerial(record, uuid, serial), corrected);
}
