/** Finds out where a guest sees its disks and NICs, for the record of its machine. */

import type { DeviceAddresses, GuestSpec } from '../types.ts';
import type { Trial } from './dry-start.ts';
import { command_timeout_ms } from './guest-monitor.ts';
import type { GuestProcesses } from './guest-processes.ts';
import {
  controllersOf,
  devicesOf,
  isPlacedByQemu,
  type PciBuses,
  withAddresses,
} from './hardware/addresses.ts';
import { diskControllers } from './hardware/controllers.ts';
import { withHardware } from './hardware/hardware-revision.ts';

export function createDeviceAddresses(
  guests: GuestProcesses,
  tryOut: (guest: GuestSpec) => Promise<Trial>,
): DeviceAddresses {
  return {
    async observe(name) {
      const { guest } = await guests.runningRecord(name);
      if (guest.helper) return null;
      const pci =
        isPlacedByQemu(guest) || diskControllers(guest).length > 0
          ? await guests.monitor(name, (client) => client.execute('query-pci', undefined, command_timeout_ms))
          : [];
      return { guest, devices: devicesOf(guest, pci as PciBuses), ...controllersOf(guest, pci as PciBuses) };
    },
    async predict(given) {
      const guest = withAddresses(withHardware(given));
      return devicesOf(guest, isPlacedByQemu(guest) ? (await tryOut(given)).pci : []);
    },
  };
}
