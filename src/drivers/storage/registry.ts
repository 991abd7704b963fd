/**
 * The storage driver of each disk template. The type requires a line here for every row of the template
 * table.
 */

import {
  isLocal,
  poolLocation,
  type TemplateName,
  template_names,
  templateOf,
} from '../../config/disk-templates.ts';
import { anyAvailable } from './any-pool.ts';
import { createAdoptedDeviceDriver } from './blockdev/adopted-devices.ts';
import { createDisklessDriver } from './diskless.ts';
import { createDrbdDriver } from './drbd/drbd.ts';
import { createExternalStorageDriver } from './ext/external-storage.ts';
import { createImageFileDriver, type ImageFileOptions } from './file/image-file.ts';
import { withMountMemory } from './file/mounted-markers.ts';
import { filesOrVolumes } from './files-or-volumes.ts';
import { createGlusterDriver } from './gluster/gluster-files.ts';
import { createVolumeAdoption } from './lvm/adoption.ts';
import { createLogicalVolumeDriver } from './lvm/logical-volumes.ts';
import { namedLocations } from './named-pools.ts';
import { createRbdDriver } from './rbd/rbd-driver.ts';
import type { StorageDriver, StorageHost } from './types.ts';

const storage_drivers: Record<TemplateName, (host: StorageHost, run_dir: string) => StorageDriver> = {
  diskless: createDisklessDriver,
  file: (host) => imageFiles('file', host),
  sharedfile: (host) => imageFiles('sharedfile', host),
  mirror: mirroredVolumes,
  plain: (host) => ({ ...logicalVolumes('plain', host), adoption: createVolumeAdoption() }),
  ext: createExternalStorageDriver,
  blockdev: () => createAdoptedDeviceDriver(),
  gluster: createGlusterDriver,
  drbd: createDrbdDriver,
  rbd: createRbdDriver,
};

function directoryOf(template: TemplateName, host: StorageHost): ImageFileOptions {
  function defaultDirs(): readonly string[] {
    const cluster = host.cluster();
    const directory = cluster === undefined ? '' : poolLocation(cluster, template);
    return directory === '' ? [] : [directory];
  }
  return {
    defaultDirs,
    allowedDirs: () => [...defaultDirs(), ...namedLocations(host, templateOf(template).pool!)],
  };
}

function imageFiles(template: TemplateName, host: StorageHost): StorageDriver {
  const driver = createImageFileDriver(template, directoryOf(template, host));
  const data_dir = host.directories?.data;
  return data_dir === undefined ? driver : { ...driver, markers: withMountMemory(driver.markers!, data_dir) };
}

function logicalVolumes(template: TemplateName, host: StorageHost): StorageDriver {
  return createLogicalVolumeDriver(
    () => host.cluster()?.volume_group_name ?? '',
    () => ({
      named_pools: namedLocations(host, 'volume-group'),
      params: host.diskParams(template),
      exclusive: host.nodeParams?.()['exclusive_storage'] === true,
      // Only disk templates that keep a disk on one node get thick LVM snapshots. Those are removed with
      // their origin, but the snapshots of a replicated disk must survive the replacement of a replica.
      thick_snapshots: isLocal(template),
    }),
  );
}

function mirroredVolumes(host: StorageHost): StorageDriver {
  const volumes = logicalVolumes('mirror', host);
  const driver = filesOrVolumes('mirror', directoryOf('mirror', host), volumes);
  const inUse = (): readonly StorageDriver[] =>
    namedLocations(host, 'volume-group').length > 0 ? [driver, volumes] : [driver];
  return { ...driver, capabilities: () => anyAvailable(inUse().map((each) => each.capabilities())) };
}

/** One driver for each template, by the template's name. */
export function createStorageDrivers(
  host: StorageHost,
  run_dir = '/run/skein',
): ReadonlyMap<string, StorageDriver> {
  return new Map(template_names.map((name) => [name, storage_drivers[name](host, run_dir)]));
}
