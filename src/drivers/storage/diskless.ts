/** Disk template `diskless`: instances without disks. Any disk given to it is a mistake and is refused. */

import { DriverError } from '../types.ts';
import type { DiskSpec, StorageDriver } from './types.ts';

function refuse(disk: Pick<DiskSpec, 'uuid'>): DriverError {
  return new DriverError('invalid', `disk ${disk.uuid}: a diskless instance has no disks`);
}

/** Creates the driver of template `diskless`. */
export function createDisklessDriver(): StorageDriver {
  return {
    capabilities: () => Promise.resolve({ available: true, reason: '', details: {} }),
    pools: () => Promise.resolve([]),
    list: () => Promise.resolve([]),
    activate: (disk) => Promise.reject(refuse(disk)),
    deactivate: (disk) => Promise.reject(refuse(disk)),
    create: (disk) => Promise.reject(refuse(disk)),
    copy: (disk) => Promise.reject(refuse(disk)),
    grow: (disk) => Promise.reject(refuse(disk)),
    hash: (disk) => Promise.reject(refuse(disk)),
    read: (disk) => Promise.reject(refuse(disk)),
    write: (disk) => Promise.reject(refuse(disk)),
    sync: (disk) => Promise.reject(refuse(disk)),
    remove: (disk) => Promise.reject(refuse(disk)),
    info: (disk) => Promise.reject(refuse(disk)),
  };
}
