/**
 * The walk's model of the machine that a guest sees. The cluster chooses the values, so each one is undefined
 * until the guest has first shown it. From then on it must stay the same.
 */

/** What a guest knows one of its disks by. */
export interface DiskDevice {
  /** Is the same in all copies of this disk that may have its serial number. */
  readonly origin: symbol;
  serial?: string;
  slot?: string | undefined;
  /** Its index at the last reinstallation, which has put the slots into that order. */
  installed_at?: number | undefined;
}

export interface NicDevice {
  slot?: string;
  /** The name that cloud-init gives it. */
  name?: string;
}

export interface Machine {
  /** Is the same in all copies of this machine that may have its identity. */
  readonly origin: symbol;
  uuid?: string;
  chipset?: string;
  /** Null if the guest has no cloud-init volume. */
  instance_id?: string | null;
  /** By MAC address. */
  readonly nics: Map<string, NicDevice>;
}

/** A machine and its disks, as they were when a backup or an export was made. */
export interface SavedMachine {
  readonly machine: Machine;
  readonly devices: readonly DiskDevice[];
}

export const newDevice = (): DiskDevice => ({ origin: Symbol('disk') });

export const newMachine = (): Machine => ({ origin: Symbol('machine'), nics: new Map() });

/** Returns false also if a slot is unknown. */
export function slotsAscend(devices: readonly DiskDevice[]): boolean {
  const numbers = devices.map(({ slot }) => Number(slot?.split(':').at(-1)));
  return numbers.slice(1).every((number, at) => numbers[at]! < number);
}

/** A reinstallation gives the disks new slots, but only if theirs are not in the order of their indexes. */
export function reinstallOn(devices: readonly DiskDevice[]): void {
  const keeps_slots = slotsAscend(devices);
  for (const [at, device] of devices.entries()) {
    device.installed_at = at;
    if (!keeps_slots) device.slot = undefined;
  }
}

export function copyOf({ machine, devices }: SavedMachine): SavedMachine {
  const nics = new Map([...machine.nics].map(([mac, nic]) => [mac, { ...nic }]));
  return { machine: { ...machine, nics }, devices: devices.map((device) => ({ ...device })) };
}
