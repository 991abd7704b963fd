/** The hypervisor parameters of a new Windows guest. The command line and the web interface both use them. */
import type { Params } from '../value-types.ts';

/** Windows' installer has drivers for AHCI and e1000e, but none for virtio. */
export const windows_hvparams: Params = {
  machine_version: 'q35',
  uefi: true,
  secure_boot: true,
  tpm: true,
  hyperv: true,
  use_localtime: true,
  usb_mouse: 'tablet',
  disk_type: 'sata',
  cdrom_disk_type: 'sata',
  nic_type: 'e1000e',
  // A cluster that came from Ganeti often boots a Linux kernel by default.
  kernel_path: '',
  vnc_bind_address: '127.0.0.1',
};
