/** The driver interface for the PCI and USB devices of this host that guests may get. */

import type { DeviceKind } from '../../config/devices/addresses.ts';
import type { DeviceMember } from '../../config/model.ts';

export interface HostDevice
  extends Pick<DeviceMember, 'address' | 'functions' | 'serial' | 'path' | 'model'> {
  /** The kernel's driver, or '' if there is none. */
  readonly driver: string;
  /** True if the host's drivers have been removed from it. Its serial number may then be unreadable. */
  readonly is_bound: boolean;
  /** Set if the host's own configuration has bound it, so that Skein has not seen its serial number. */
  readonly is_bound_by_host?: true;
  /** True for a storage controller or a USB device, which another one of its model cannot replace. */
  readonly is_unique: boolean;
  /** The file through which a guest uses it. A USB device gets another one each time it is plugged in. */
  readonly file: string;
  /** Why it cannot be passed through, whatever the host does with it, and what would help. */
  readonly problem?: string;
}

/** What Skein relies on in this host, although the kernel may not be using it at the moment. */
export interface HostStorage {
  readonly volume_groups: readonly string[];
  readonly block_devices: readonly string[];
  /** The addresses of the USB devices that are in pools. */
  readonly usb_devices?: readonly string[];
}

/** A device that a guest gets for one run. */
export interface PassedDevice {
  /** The UUID of the pool's member. */
  readonly member: string;
  readonly pool: string;
  readonly kind: DeviceKind;
  /** It determines the PCI address in the guest. */
  readonly ordinal: number;
  /** The addresses of its functions on the host. */
  readonly functions: readonly string[];
  readonly file: string;
  /** Set while a running guest is getting this USB device again. */
  readonly is_attaching?: true;
}

export interface DeviceDriver {
  /** @param addresses Limits the PCI devices to these, whose models are then not looked up. */
  list(addresses?: readonly string[]): Promise<readonly HostDevice[]>;
  /** Resolves with why the host itself needs the device, and what would help, or with null. */
  whyNeeded(device: HostDevice, storage: HostStorage): Promise<string | null>;
  /** Takes the device from the host's drivers. The caller must have asked {@link whyNeeded}. */
  bind(device: HostDevice): Promise<void>;
  /** Gives a device that no guest uses back to the host's drivers. */
  release(device: HostDevice): Promise<void>;
  /** Whether some process still has the device, so that no other can get it. */
  isBusy(device: HostDevice): Promise<boolean>;
  /** Resets a device that no process has. @throws DriverError if that fails, or it answers no more */
  reset(device: HostDevice): Promise<void>;
  /** Whether the device answers on its bus. A guest that uses it is not disturbed. */
  answers(device: HostDevice): Promise<boolean>;
}
