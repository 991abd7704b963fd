/**
 * Moves devices between the host's drivers and guests. A write to sysfs can block for good if a driver or a
 * device hangs, so each one is made by a child process with a timeout.
 */

import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { kindOf } from '../../config/devices/addresses.ts';
import { createTurns } from '../../runtime/turns.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { whyNeeded } from './host-needs.ts';
import { isFileBusy } from './is-busy.ts';
import { boundMarker, listPci, vfio_driver } from './pci.ts';
import { deviceDirectory, linkName } from './sysfs.ts';
import type { DeviceDriver, HostDevice } from './types.ts';
import { listUsb, usbInterfaces } from './usb.ts';

/**
 * @param root The directory that has `sys`, `proc` and `dev`.
 * @param timeout_ms The time for each write. The kernel itself waits over a minute for a device in a reset.
 */
export function createDeviceDriver(root = '/', timeout_ms = 20_000): DeviceDriver {
  const turns = createTurns();
  const pciFunctions = ({ address, functions }: HostDevice): readonly string[] =>
    kindOf(address) === 'pci' ? functions.map((each) => each.address) : [];

  async function write(text: string, ...path: readonly string[]): Promise<void> {
    const argv = ['dd', `of=${join(...path)}`, 'conv=nocreat,notrunc', 'status=none'];
    await runCommand(argv, { timeout_ms, input: `${text}\n` });
  }

  /** @param driver The only driver that may take the function, or '' for any. */
  async function changeDriver(address: string, driver: string): Promise<void> {
    const directory = deviceDirectory(root, address);
    const present = linkName(directory, 'driver');
    if (driver !== '' && present === driver) return;
    const marker = boundMarker(root, address);
    mkdirSync(dirname(marker), { recursive: true });
    if (driver === '') rmSync(marker, { force: true });
    else writeFileSync(marker, '');
    await write(driver, directory, 'driver_override');
    if (present !== '') await write(address, directory, 'driver/unbind');
    await write(address, root, 'sys/bus/pci/drivers_probe');
    if (driver !== '' && linkName(directory, 'driver') !== driver)
      throw new DriverError('failed', `the driver ${driver} has not accepted ${address}`, 'see dmesg');
  }

  /** A device that is gone reads as all ones. So do the IDs of a virtual function, but not its class. */
  async function answers(device: HostDevice): Promise<boolean> {
    for (const address of pciFunctions(device)) {
      const config = join(deviceDirectory(root, address), 'config');
      const read = await runCommand(['od', '-An', '-tx4', '-j8', '-N4', config], { timeout_ms });
      if (read.stdout.trim() === 'ffffffff') return false;
    }
    return true;
  }

  return {
    list: (addresses) =>
      turns.take('sysfs', async () => {
        const pci = addresses?.filter((address) => kindOf(address) === 'pci');
        const wants_usb = addresses === undefined || addresses.length > pci!.length;
        return [...(await listPci(root, pci)), ...(wants_usb ? await listUsb(root) : [])];
      }),
    whyNeeded: (device, storage) => turns.take('sysfs', () => whyNeeded(root, device, storage)),
    async bind(device) {
      const is_loaded = existsSync(join(root, 'sys/bus/pci/drivers', vfio_driver));
      if (kindOf(device.address) === 'pci' && !is_loaded)
        await runCommand(['modprobe', '--all', vfio_driver, 'vfio_iommu_type1'], { timeout_ms });
      for (const address of pciFunctions(device)) await changeDriver(address, vfio_driver);
      for (const [name, driver] of usbInterfaces(root, device.address))
        if (driver !== '') await write(name, deviceDirectory(root, device.address), name, 'driver/unbind');
    },
    async release(device) {
      for (const address of pciFunctions(device)) await changeDriver(address, '');
      for (const name of usbInterfaces(root, device.address).keys())
        await write(name, root, 'sys/bus/usb/drivers_probe');
    },
    isBusy: ({ file }) => isFileBusy(file),
    async reset(device) {
      // A function without this file can be reset only with its whole bus, which QEMU does.
      for (const path of pciFunctions(device).map((address) => join(deviceDirectory(root, address), 'reset')))
        if (existsSync(path)) await write('1', path);
      if (!(await answers(device))) throw new DriverError('failed', 'it does not answer on the PCI bus');
    },
    answers,
  };
}
