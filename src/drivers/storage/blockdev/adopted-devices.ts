/**
 * The driver for block devices that the administrator manages. Skein only adopts them: it never creates,
 * grows, zeroes or removes one.
 */

import { constants } from 'node:fs';
import { normalize } from 'node:path';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import { deviceNode, withBlockDevice } from '../block-device.ts';
import { deactivateGuestVolumes } from '../guest-volume-groups.ts';
import { isOpenInProcess } from '../open-devices.ts';
import { filesFor } from '../storage-files.ts';
import type { DiskSpec, StorageDriver } from '../types.ts';
import { createVolumeIo, withFencedWrites } from '../volume-io.ts';
import { deviceBytes } from './device-size.ts';

function refuse(what: string): Promise<never> {
  return Promise.reject(new DriverError('unsupported', `Skein cannot ${what} a disk of template blockdev`));
}

function unlessMissing(error: unknown): null {
  if (error instanceof DriverError && error.code === 'not-found') return null;
  throw error;
}

/**
 * The kernel refuses an exclusive open of a device that is mounted, or is part of LVM, RAID or swap, also
 * through a partition.
 */
function isClaimed(node: string): Promise<boolean> {
  return filesFor(node)
    .withFile(node, constants.O_RDONLY | constants.O_EXCL, () => Promise.resolve(false))
    .catch((error: NodeJS.ErrnoException) => error.code === 'EBUSY' || Promise.reject(error));
}

/**
 * @param directory where the devices must be. As in Ganeti it is /dev/disk, whose names do not change at a
 * reboot.
 */
export function createAdoptedDeviceDriver(directory = '/dev/disk'): StorageDriver {
  function checked(path: string): string {
    if (path.startsWith(`${directory}/`) && normalize(path) === path) return path;
    throw new DriverError(
      'invalid',
      `invalid block device ${JSON.stringify(path)}: expected a path in ${directory}, such as ${directory}/by-id/NAME`,
    );
  }
  const pathOf = ({ logical_id }: Pick<DiskSpec, 'logical_id'>): string => checked(String(logical_id[1]));
  const withDevice = withBlockDevice(pathOf);

  const driver: StorageDriver = {
    ...createVolumeIo(withDevice),
    capabilities: () => Promise.resolve({ available: true, reason: '', details: {} }),
    pools: () => Promise.resolve([]),
    list: () => Promise.resolve([]),

    async info(disk) {
      const path = pathOf(disk);
      const node = await deviceNode(path).catch(unlessMissing);
      return {
        exists: node !== null,
        size: node === null ? 0 : Math.floor((await deviceBytes(node)) / bytes_per_mib),
        path,
      };
    },

    create: () => refuse('create'),
    copy: () => refuse('create'),
    async grow(disk) {
      // The device cannot be grown here, but the administrator may have enlarged it already.
      if ((await driver.info(disk)).size < disk.size) await refuse('grow');
    },
    remove: () => Promise.resolve(),
    async activate(disk) {
      const path = await deviceNode(pathOf(disk));
      await deactivateGuestVolumes(path);
      return { kind: 'block', path };
    },
    deactivate: () => Promise.resolve(),

    adoption: {
      async inspect(volume, others) {
        const name = pathOf({ logical_id: volume });
        const node = await deviceNode(name);
        // Compare the resolved device nodes, because one device can have several names.
        for (const other of others)
          if ((await deviceNode(pathOf(other)).catch(unlessMissing)) === node)
            throw new DriverError(
              'exists',
              `block device ${name} already belongs to ${other.instance_name === '' ? `detached disk ${other.uuid}` : `instance ${other.instance_name}`}`,
            );
        if ((await isOpenInProcess(node)) || (await isClaimed(node)))
          throw new DriverError(
            'failed',
            `block device ${name} is in use`,
            'unmount it, or stop what has it open',
          );
        return Math.floor((await deviceBytes(node)) / bytes_per_mib);
      },
      take: () => Promise.resolve(),
      giveBack: () => Promise.resolve(),
    },
  };
  return withFencedWrites(driver, withDevice);
}
