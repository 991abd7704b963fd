/** The remote call that lists a host's PCI and USB devices, and what a host reports about them. */

import type { HostDevice } from '../../drivers/devices/types.ts';
import { verb } from './verb.ts';

export interface ListedDevice extends Omit<HostDevice, 'file' | 'problem'> {
  /** The UUID of the pool's member that it is, or is a function of. */
  readonly member: string | null;
  /** Why a guest cannot get it, and what would help. */
  readonly problem: string | null;
}

/**
 * Why each of a host's members of device pools does not work, or null if it does, by the member's UUID. A
 * member that has not been checked yet is left out.
 */
export type DeviceReport = Readonly<Record<string, string | null>>;

export const device_verbs = {
  /** Returns the devices with these addresses, as far as the host has them. */
  'device.list': verb<{ addresses: readonly string[] }, readonly ListedDevice[]>({
    lease: false,
    read_only: true,
  }),
};
