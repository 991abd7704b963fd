/** Corrects the record of a machine by what the guest's host has found. */

import { placeDevices, withSerial } from './record.ts';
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

/** A device for which no ordinal is reported keeps its own, unless another device turns out to have that. */
function withOrdinals(all: readonly PlacedDevice[], { devices }: Observation): readonly PlacedDevice[] {
  const found = all.map((device) => devices.find(({ uuid }) => uuid === device.uuid)?.ordinal);
  const known = all.flatMap((device, at) =>
    found[at] === undefined && found.includes(device.ordinal)
      ? []
      : { ...device, ordinal: found[at] ?? device.ordinal },
  );
  const placed = placeDevices(
    all.map(({ uuid }) => uuid),
    known,
  );
  return all.map((device, at) => ({ ...device, ordinal: placed[at]!.ordinal }));
}

export function withObserved({ is_derived: _settled, ...machine }: Machine, seen: Observation): Machine {
  const all = [...machine.disks, ...machine.nics];
  function located(device: PlacedDevice): PlacedDevice {
    const address = addressOf(device, all, seen);
    return { uuid: device.uuid, ordinal: device.ordinal, ...(address && { address }) };
  }
  const { is_running: _running, devices: _devices, chipset, ...found } = seen;
  const corrected: Machine = {
    ...machine,
    ...found,
    ...(chipset && !machine.is_chipset_named && { chipset }),
    disks: withOrdinals(machine.disks.map(located), seen),
    nics: withOrdinals(machine.nics.map(located), seen),
  };
  return seen.devices
    .filter(({ uuid }) => machine.disks.some((disk) => disk.uuid === uuid))
    .reduce((record, { uuid, serial }) => withSerial(record, uuid, serial), corrected);
}
