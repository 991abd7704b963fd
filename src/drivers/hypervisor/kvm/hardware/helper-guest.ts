/** A guest that boots a helper's image, and has nothing of the instance to boot from. Pure. */
import type { GuestSpec } from '../../types.ts';
import { escaped } from './guest-devices.ts';

const helper_params = {
  kernel_path: '',
  initrd_path: '',
  kvm_extra: '',
  usb_devices: '',
  // There is none: so the instance's disks have no place in the boot order.
  boot_order: 'cdrom',
  cdrom_image_path: '',
  cdrom2_image_path: '',
  floppy_image_path: '',
  // It must be able to power off, and its image needs a slot before the disks.
  acpi: true,
  kvm_pci_reservations: 12,
};

/** A helper boots with the BIOS, and must not reach the instance's variables or TPM. */
const withoutFirmware = ({ uefi: _uefi, secure_boot: _secure, tpm: _tpm, ...rest }: GuestSpec['hvparams']) =>
  rest;

/** What QEMU is to be given of a guest; any but a helper stays as it is. */
export const asBooted = (guest: GuestSpec): GuestSpec =>
  guest.helper ? { ...guest, hvparams: { ...withoutFirmware(guest.hvparams), ...helper_params } } : guest;

/** What the helper writes to its image goes to a file that QEMU has unlinked. */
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
