/**
 * Assigns PCI slots to the disks and NICs of a guest. Each has a fixed slot from the start, so that devices
 * can be added and removed while the guest runs, and so that the target of a migration has each device in the
 * same slot. Disks are assigned upwards from the first unreserved slot, and NICs downwards from the last
 * slot (assign-slots.ts). NICs that were imported from Ganeti keep the slots that they had there. The root
 * bus of q35 has no hotplug, so on q35 the slots are those of a PCI bridge. This module does no I/O.
 */

import { pciBus } from '../../../../config/hypervisors/kvm-buses.ts';
import { claimedPciSlots, extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import { isQ35 } from '../../../../config/hypervisors/kvm-hotplug.ts';
import { isConfined, soundCards } from '../../../../config/hypervisors/kvm-values.ts';
import type { NicSpec } from '../../../network/types.ts';
import { assignSlots, keptSlots, recordedSlot, type SlotWish, slotForNew } from '../../assign-slots.ts';
import type { GuestDisk, GuestSpec, PlugChange } from '../../types.ts';
import { most_sata_controllers } from './drive-ports.ts';
import { disksOnScsi, scsiProblem } from './scsi-ids.ts';

type Params = GuestSpec['hvparams'];
type Devices = Pick<GuestSpec, 'disks' | 'nics'>;

const slot_count = 32;
/**
 * The minimum number of reserved slots. The chipset, the display and a SCSI controller take their slots
 * before any disk.
 */
const min_reserved = 4;

const kindOf = (params: Params, name: string): unknown => params[name] || 'paravirtual';
const disksHaveSlots = (params: Params): boolean => kindOf(params, 'disk_type') === 'paravirtual';
const nicsHaveSlots = (params: Params): boolean => kindOf(params, 'nic_type') !== 'ne2k_isa';
const hasBridge = (params: Params): boolean => pciBus(params) === 'bridge';
/**
 * Returns whether Skein assigns slots on this machine type. The other types have no PCI bus, or none that
 * supports hotplug.
 */
const busHasSlots = (params: Params): boolean => hasBridge(params) || pciBus(params) === 'pci';

const claimedSlots = (params: Params): readonly number[] =>
  claimedPciSlots(extraOptions(String(params['kvm_extra'] ?? '')));

const bridge_id = 'hotplug-bus';
/**
 * The firmware reserves addresses for later devices only behind a bridge with a hotplug controller (`shpc`).
 */
const bridge_options = 'chassis_nr=255,shpc=on,mem-reserve=8M';
/** The candidate slots for the bridge on the root bus of q35. The chipset occupies 0x1d and 0x1f. */
const bridge_slots = [0x1e, 0x1c, 0x1b, 0x19, 0x18, 0x17];

/**
 * QEMU's arguments for the bridge. Unlike a PCIe root port for each device, one conventional bridge takes
 * every model of NIC and needs a single I/O window.
 */
export function hotplugBridge(params: Params): readonly string[] {
  if (!hasBridge(params)) return [];
  const slot = bridge_slots.find((each) => !claimedSlots(params).includes(each)) ?? bridge_slots[0]!;
  return [
    // This is off by default in machine types before 6.1.
    '-global',
    'ICH9-LPC.acpi-pci-hotplug-with-bridge-support=on',
    '-device',
    `pci-bridge,id=${bridge_id},${bridge_options},bus=pcie.0,addr=${slot.toString(16)}`,
  ];
}

/** The options that put a device into its slot. */
export function pciAddress(params: Params, slot: number | undefined): Readonly<Record<string, string>> {
  if (slot === undefined) return {};
  return { ...(hasBridge(params) && { bus: bridge_id }), addr: slot.toString(16) };
}

/**
 * Returns the maximum number of slots that QEMU assigns by itself, starting from the first. These must all
 * lie below the slots of disks. Otherwise QEMU could assign them differently on the target of a migration.
 */
function ownSlots(params: Params): number {
  const chipset_and_balloon = 3;
  const cdrom = params['cdrom_disk_type'];
  const others = [
    params['vga'] || params['vnc_bind_address'] || params['spice_bind'],
    [params['disk_type'], cdrom].some((type) => String(type).startsWith('scsi')),
    params['usb_mouse'] || params['usb_devices'],
    params['use_guest_agent'] || params['spice_bind'],
    params['watchdog'],
    params['virtio_rng'],
    ...soundCards(String(params['soundhw'] ?? '')),
    ...(cdrom === 'paravirtual' ? [params['cdrom_image_path'], params['cdrom2_image_path']] : []),
  ];
  // With a `hardware_revision` (Ganeti's set of devices), a guest always has a display, and the QEMU guest
  // agent and the SPICE agent each have their own controller.
  if (params['hardware_revision']) others.push(!others[0], params['use_guest_agent'] && params['spice_bind']);
  const sata = params['disk_type'] === 'sata' ? most_sata_controllers : Number(cdrom === 'sata');
  return chipset_and_balloon + sata + others.filter(Boolean).length;
}

/** Like {@link ownSlots}, with the devices of `kvm_extra`. */
function slotsInUse(params: Params): number {
  const extra = extraOptions(String(params['kvm_extra'] ?? '')).filter(({ name }) => name === '-device');
  // Ganeti's set of devices takes the most slots.
  return ownSlots({ ...params, hardware_revision: 2 }) + extra.length;
}

/** Returns whether one more device fits into the reserved slots, so that no disk or NIC has to move. */
export const hasReservedSlot = (params: Params): boolean =>
  slotsInUse(params) < Number(params['kvm_pci_reservations'] ?? 12);

function firstSlot(params: Params): number {
  return Math.max(min_reserved, ownSlots(params), Number(params['kvm_pci_reservations'] ?? 12));
}

/** The slots that disks and NICs may have, in ascending order. */
function usableSlots(params: Params): number[] {
  const claimed = claimedSlots(params);
  const first = firstSlot(params);
  return [...Array(slot_count).keys()].filter((slot) => slot >= first && !claimed.includes(slot));
}

/**
 * Returns the number in a device's QEMU names: its slot, or its index if it has no slot. The index is stable
 * then, because without slots there is no hotplug.
 */
export function numberOf(device: { readonly slot?: number }, index: number): number {
  return device.slot ?? index;
}

const slottedDisks = ({ hvparams, disks }: Pick<GuestSpec, 'hvparams' | 'disks'>): readonly GuestDisk[] =>
  disksHaveSlots(hvparams) ? disks.filter(({ role }) => !role) : [];
const slottedNics = ({ hvparams, nics }: Pick<GuestSpec, 'hvparams' | 'nics'>): readonly NicSpec[] =>
  nicsHaveSlots(hvparams) ? nics : [];

/**
 * Returns the slot that the record of the machine has for a device, unless `kvm_extra` now claims it. A
 * device without a `slot` of its own is pinned there (kvm-arguments.ts).
 */
export function pinnedSlot(params: Params, device: GuestDisk | NicSpec): number | undefined {
  const slot = recordedSlot(device, pciBus(params));
  return slot === undefined || claimedSlots(params).includes(slot) ? undefined : slot;
}

function wishOf(params: Params, device: GuestDisk | NicSpec, at: number): SlotWish {
  const from_ganeti = 'wanted_slot' in device ? device.wanted_slot : undefined;
  const is_usable = from_ganeti !== undefined && usableSlots(params).includes(from_ganeti);
  return {
    ordinal: device.place?.ordinal ?? at,
    slot: pinnedSlot(params, device) ?? (is_usable ? from_ganeti : undefined),
  };
}

/**
 * Assigns slots to the disks and NICs of a guest that is about to boot. The guest is returned unchanged if
 * its machine type has no slots, if there are too few, or if a device is recorded among those that QEMU
 * assigns. It then has no hotplug, and QEMU places the devices that are not pinned.
 */
export function withSlots(guest: GuestSpec): GuestSpec {
  const { hvparams } = guest;
  const [disks, nics] = [slottedDisks(guest), slottedNics(guest)];
  const recorded = [...disks, ...nics].flatMap((device) => pinnedSlot(hvparams, device) ?? []);
  // A device keeps its slot when `kvm_pci_reservations` is raised above it.
  const usable = [...new Set([...recorded, ...usableSlots(hvparams)])].sort((a, b) => a - b);
  const lowest = Math.min(firstSlot(hvparams), Math.max(min_reserved, slotsInUse(hvparams)));
  if (!busHasSlots(hvparams) || disks.length + nics.length > usable.length || usable[0]! < lowest)
    return guest;
  const nic_wishes = nics.map((nic, at) => wishOf(hvparams, nic, at));
  const of_nics = keptSlots(nic_wishes, usable);
  const disk_slots = assignSlots(
    disks.map((disk, at) => wishOf(hvparams, disk, at)),
    usable.filter((slot) => !of_nics.includes(slot)),
  );
  const nic_slots = assignSlots(nic_wishes, usable.filter((slot) => !disk_slots.includes(slot)).reverse());
  return {
    ...guest,
    disks: guest.disks.map((disk) =>
      disks.includes(disk) ? { ...disk, slot: disk_slots[disks.indexOf(disk)]! } : disk,
    ),
    nics: guest.nics.map((nic, at) => (nics.includes(nic) ? { ...nic, slot: nic_slots[at]! } : nic)),
  };
}

/** Returns the unused slots in ascending order. */
export function freeSlots(guest: Pick<GuestSpec, 'hvparams'> & Devices): number[] {
  const taken = new Set([...slottedDisks(guest), ...guest.nics].map(({ slot }) => slot));
  return usableSlots(guest.hvparams).filter((slot) => !taken.has(slot));
}

/** Returns the slot for a device that is plugged into the running guest. One must be free. */
export function hotplugSlot(guest: GuestSpec, device: GuestDisk | NicSpec): number {
  const present = 'mac' in device ? guest.nics : slottedDisks(guest);
  const usable = [...freeSlots(guest), ...present.flatMap(({ slot }) => slot ?? [])].sort((a, b) => a - b);
  return slotForNew(present, wishOf(guest.hvparams, device, 0), 'mac' in device ? usable.reverse() : usable);
}

function busProblem(params: Params): string | null {
  if (busHasSlots(params)) return null;
  return isQ35(params)
    ? 'it was started on q35 without the hypervisor parameter q35_hotplug=true'
    : `machine_version is ${String(params['machine_version'])}, but hotplug needs pc (the default) or q35`;
}

function slotProblem(guest: Pick<GuestSpec, 'hvparams'> & Devices, change: PlugChange): string | null {
  const { hvparams } = guest;
  if (hvparams['acpi'] === false) return 'acpi is off, so the guest would not detect the change';
  if (change.disks && !disksHaveSlots(hvparams) && !disksOnScsi(hvparams))
    return `disk_type is ${String(hvparams['disk_type'])}, but hotplug needs paravirtual or SCSI`;
  if (change.nics && !nicsHaveSlots(hvparams)) return 'nic_type is ne2k_isa, which does not support hotplug';
  if ([...slottedDisks(guest), ...slottedNics(guest)].some(({ slot }) => slot === undefined))
    return 'its disks and NICs have no fixed PCI slots, because an older release started it or there were too few slots';
  const free = freeSlots(guest).length;
  if (free < change.more)
    return `not enough free PCI slots: ${change.more} needed, ${free} free; kvm_pci_reservations reserves some for other devices`;
  return null;
}

/** Returns why the change cannot be made while the guest runs, or null if it can. */
export function plugProblem(guest: Pick<GuestSpec, 'hvparams'> & Devices, change: PlugChange): string | null {
  const { hvparams } = guest;
  if (isConfined(hvparams)) return 'with use_chroot or security_model, QEMU cannot open new disks or NICs';
  if (change.disks && disksOnScsi(hvparams)) {
    const problem = scsiProblem(hvparams, change.older_hosts === true);
    if (problem !== null || !change.nics) return problem;
  }
  return busProblem(hvparams) ?? slotProblem(guest, change);
}
