/**
 * Builds the configuration of a helper guest, a temporary guest that runs OS scripts on an instance's disks
 * so that they need not run on the host. It boots from a helper image and never from the instance's own
 * disks, kernel or media. This module does no I/O.
 */
import type { GuestSpec } from '../../types.ts';
import { escaped } from './guest-devices.ts';

const helper_params = {
  kernel_path: '',
  initrd_path: '',
  kvm_extra: '',
  usb_devices: '',
  // The helper has no CD-ROM. This value only keeps the instance's disks out of the boot order.
  boot_order: 'cdrom',
  cdrom_image_path: '',
  cdrom2_image_path: '',
  floppy_image_path: '',
  // The helper needs ACPI to power off, and its image needs a PCI slot before those of the disks.
  acpi: true,
  kvm_pci_reservations: 12,
};

/** A helper boots with the BIOS, and must not reach the instance's variables or TPM. */
const withoutFirmware = ({ uefi: _uefi, secure_boot: _secure, tpm: _tpm, ...rest }: GuestSpec['hvparams']) =>
  rest;

/**
 * Returns the guest as QEMU must start it. A helper guest gets the helper's parameters, and any other guest
 * is unchanged.
 */
export function asBooted(guest: GuestSpec): GuestSpec {
  if (!guest.helper) return guest;
  return {
    ...guest,
    controllers: [],
    hvparams: { ...withoutFirmware(guest.hvparams), ...helper_params },
    // The helper expects the devices in the order of the configuration.
    disks: guest.disks.map(({ place: _place, ...disk }) => disk),
    nics: guest.nics.map(({ place: _place, ...nic }) => nic),
  };
}

/**
 * Returns the arguments for the helper's image. With `snapshot=on`, the helper's writes go to a temporary
 * file that QEMU has unlinked, and the image stays unchanged.
 */
export function helperDisk({ helper }: GuestSpec): readonly string[] {
  if (!helper) return [];
  return [
    '-drive',
    `if=none,id=helper,format=raw,snapshot=on,file=${escaped(helper.image)}`,
    '-device',
    'virtio-blk-pci,drive=helper,bootindex=0',
    '-boot',
    'strict=on',
  ];
}
