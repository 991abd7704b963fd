/**
 * Decides which virtual hardware a guest gets. The decision is made once, when the guest boots, and is
 * written into the parameters of its record. A migration starts the target's QEMU from that record, so a
 * change of defaults never affects a running guest. This module does no I/O.
 *
 * Revision 1 (a record without `hardware_revision`) has only the devices that its parameters name. Revision 2
 * has the devices that Ganeti gives a guest. Revision 3 is revision 2 after a hotplug of SCSI disks
 * (scsi-ids.ts). A host that does not know a revision refuses the parameter before it starts QEMU, and the
 * guest stays where it is. Never change the devices of an existing revision. Add a new revision instead.
 */

import { extraOptions, namedAccelerators } from '../../../../config/hypervisors/kvm-extra.ts';
import { withImpliedMachine } from '../../../../config/hypervisors/kvm-firmware.ts';
import type { GuestSpec } from '../../types.ts';
import { withPanicDevice } from './crash-devices.ts';
import { flag, hardware_revision, str } from './guest-devices.ts';

type Params = GuestSpec['hvparams'];

/** Machines without a PCI bus, which Ganeti cannot start. */
const without_pci = /^(isapc|microvm|none)/;

/** QEMU's default devices and Ganeti's USB controller, spelled out. */
const default_devices = '-usb -parallel null -drive if=floppy -drive if=ide,index=2,media=cdrom';

/** Parameters whose devices differ between the revisions. */
const revised = [
  'kvm_extra',
  'cdrom_image_path',
  'cdrom2_image_path',
  'floppy_image_path',
  'soundhw',
  'usb_mouse',
  'usb_devices',
  'use_guest_agent',
  'vnc_bind_address',
  'spice_bind',
];

/** Whether revision 1 can describe the hardware of revision 2 for this guest. */
function fitsRevision1(params: Params): boolean {
  return (
    !revised.some((name) => params[name]) &&
    flag(params, 'vnet_hdr', true) &&
    str(params, 'disk_type', 'paravirtual') === 'paravirtual' &&
    !str(params, 'cdrom_disk_type').startsWith('scsi') &&
    /^pc(-i440fx-.*)?$/.test(str(params, 'machine_version', 'pc'))
  );
}

/** Derives `kvm_flag` from `kvm_extra`, if that names exactly one of the accelerators KVM and TCG. */
function kvmFlag(params: Params): Params {
  const named = new Set(namedAccelerators(extraOptions(str(params, 'kvm_extra'))));
  if (named.has('kvm') === named.has('tcg')) return {};
  return { kvm_flag: named.has('kvm') ? 'enabled' : 'disabled' };
}

/**
 * Returns a guest that is about to boot, with its hardware fixed in its parameters. Most guests are described
 * as revision 1, which hosts with any version of Skein accept.
 */
export function withHardware(guest: GuestSpec): GuestSpec {
  const { hardware_revision: _never_inherited, ...given } = withImpliedMachine(guest.hvparams);
  const params: Params = { ...given, ...(!given['kernel_path'] && { initrd_path: '' }) };
  if (without_pci.test(str(params, 'machine_version')))
    return { ...guest, hvparams: withPanicDevice(params) };
  const hardware = fitsRevision1(params)
    ? { vga: str(params, 'vga', 'std'), kvm_extra: default_devices }
    : { hardware_revision, ...kvmFlag(params) };
  return { ...guest, balloon: true, hvparams: withPanicDevice({ ...params, ...hardware }) };
}
