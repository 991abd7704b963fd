/**
 * Implements {@link Takeover} for a real host: the checks of Ganeti's guests and volumes before Skein takes
 * them over.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDom0 } from '../../hypervisor/xen/xen-host.ts';
import { xl } from '../../hypervisor/xen/xl.ts';
import { DriverError } from '../../types.ts';
import { isOpenBelow } from '../open-devices.ts';
import { runCeph } from '../rbd/ceph-command.ts';
import { imageOf, imageSpec } from '../rbd/image-name.ts';
import type { DiskSpec, StorageDriver, StorageHost } from '../types.ts';
import { clearEnd, measureReplica, needReplicaDown } from './drbd-volumes.ts';
import { processWith } from './processes.ts';
import type { Takeover } from './types.ts';

const inUse = (what: string): DriverError => new DriverError('failed', `${what} is in use`);

/**
 * Rejects if any process has the volume's name in its command line, as QEMU does when it opens a volume by a
 * URI.
 */
async function needUnnamed({ logical_id }: DiskSpec): Promise<void> {
  const pid = await processWith(String(logical_id[1]));
  if (pid !== null) throw new DriverError('failed', `volume ${logical_id[1]} is in use by process ${pid}`);
}

/**
 * Rejects if any client has the RBD image open. Ceph knows the clients of all hosts, including kernel
 * mappings.
 */
async function needNoWatchers(host: StorageHost, disk: DiskSpec): Promise<void> {
  const image = imageOf(disk, host.diskParams('rbd'));
  const status = await runCeph('rbd', image, ['status', '--format', 'json', imageSpec(image)]);
  const { watchers = [] }: { watchers?: readonly { address: string }[] } = JSON.parse(status);
  if (watchers.length === 0) return;
  const clients = watchers.map(({ address }) => address).join(', ');
  throw new DriverError('failed', `RBD image ${imageSpec(image)} is in use by ${clients}`);
}

function unlessMissing(error: NodeJS.ErrnoException): '' {
  if (error.code === 'ENOENT' || error.code === 'not-found') return '';
  throw error;
}

export function createTakeover(
  host: StorageHost,
  storage: ReadonlyMap<string, StorageDriver>,
  ganeti_dir = '/var/lib/ganeti',
): Takeover {
  const read = (name: string): Promise<string> =>
    readFile(join(ganeti_dir, name), 'utf8').catch(unlessMissing);
  const inspect = (template: string, { logical_id }: DiskSpec): Promise<number> =>
    storage.get(template)!.adoption!.inspect(logical_id, []);

  const checks: Readonly<Record<string, (disk: DiskSpec) => Promise<unknown>>> = {
    plain: (disk) => inspect('plain', disk),
    drbd: (disk) => needReplicaDown(host, disk),
    rbd: (disk) => needNoWatchers(host, disk),
    // An external storage provider cannot be asked whether a volume is attached, so only the command lines of
    // processes are searched for its name.
    ext: needUnnamed,
    // A missing device is no error, because the device need not be visible on every node.
    blockdev: (disk) => inspect('blockdev', disk).catch(unlessMissing),
    async gluster(disk) {
      await needUnnamed(disk);
      if (await isOpenBelow(String(disk.logical_id[1]))) throw inUse(`volume ${disk.logical_id[1]}`);
    },
  };

  return {
    readGaneti: async () => ({
      config: await read('config.data'),
      master: (await read('ssconf_master_node')).trim(),
    }),

    async needStopped(instance_uuid, name) {
      // Match a Xen domain by its name, because Ganeti does not give its domains the instance's UUID.
      if (isDom0() && (await xl(['list'])).includes(`\n${name} `))
        throw new DriverError('failed', `the guest is still running, as the Xen domain ${name}`);
      const pid = await processWith(`\0-uuid\0${instance_uuid}\0`);
      if (pid !== null) throw new DriverError('failed', `the guest is still running, as process ${pid}`);
    },

    async needUnused(template, disk) {
      await checks[template]!(disk);
    },

    async measure(template, disk) {
      if (template === 'drbd') return await measureReplica(host, disk);
      const driver = storage.get(template)!;
      const { exists, size, path } = await driver.info(disk).finally(() => driver.deactivate(disk));
      if (!exists) throw new DriverError('not-found', `${path} does not exist`);
      return { size_mib: size };
    },

    clearEnd: (disk) => clearEnd(host, disk),
  };
}
