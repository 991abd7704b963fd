/**
 * The driver for volumes of external storage providers. `logical_id` is [provider, volume name], as in
 * Ganeti.
 */

import { join } from 'node:path';
import { volumePath } from '../../../config/disk-templates.ts';
import { createTurns } from '../../../runtime/turns.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import { copyToDevice, withBlockDevice, zeroRange } from '../block-device.ts';
import { deactivateGuestVolumes } from '../guest-volume-groups.ts';
import { isHanging } from '../storage-files.ts';
import type {
  DiskAccess,
  DiskSpec,
  DiskUse,
  ProviderReport,
  StorageDriver,
  StorageHost,
  WriteFence,
} from '../types.ts';
import { isDiskUri } from '../uri/disk-uri.ts';
import { createVolumeIo, withFencedWrites } from '../volume-io.ts';
import { checkNewVolume, createVolume, growVolume } from './lifecycle.ts';
import { unzeroedFrom } from './new-space.ts';
import { default_provider_paths, listProviders, needProvider, type Provider } from './provider.ts';
import { createRecords } from './records.ts';
import { spaceOf, timeout_param } from './scripts.ts';
import { type Attachment, Volume } from './volume.ts';

interface Opened {
  readonly device: Attachment;
  readonly use: DiskUse;
  readonly at_ms: number;
}

/**
 * How long an opened volume is reused without running the scripts again. The cache is needed because a copy
 * activates its source for every block. It expires because the device may have changed.
 */
const opened_max_age_ms = 10_000;
/**
 * After a look-up of a volume has timed out, look-ups of the same provider's other volumes fail at once for
 * this long, instead of waiting one after the other.
 */
const hanging_ms = 10_000;
/** The timeout for a provider's `space` script. It is short, because a user's query waits for it. */
const report_timeout_s = 3;
const no_fence: WriteFence = { admit: () => Promise.resolve(), signal: new AbortController().signal };

function accessOf({ provider, params }: Volume, { node, uri }: Attachment): DiskAccess {
  if (params.access !== 'userspace') return { kind: 'block', path: node };
  if (uri !== undefined && isDiskUri(uri)) return { kind: 'uri', uri };
  throw new DriverError(
    'unsupported',
    `storage provider ${provider.name} prints no rbd: or gluster:// URI for kvm, which access=userspace needs`,
    'use access=kernelspace',
  );
}

const max_announced = 1_000;

export function createExternalStorageDriver(host: StorageHost): StorageDriver {
  const paths = [...(host.directories?.providers ?? []), ...default_provider_paths];
  const records = createRecords(join(host.directories?.data ?? '/var/lib/skein', 'extstorage'));
  const turns = createTurns();
  const opened = new Map<string, Opened>();
  /**
   * The volumes that `checkNew` has checked for an upcoming creation and that nothing has touched since. They
   * are created without being looked up first, because Ganeti never runs `attach` on a volume before
   * `create`.
   */
  const announced = new Set<string>();
  const hanging = new Map<string, { readonly error: unknown; readonly until_ms: number }>();

  const keyOf = ({ logical_id }: DiskSpec): string => logical_id.join('/');

  /**
   * Runs `act` on a disk's volume. Calls for one volume are serialized, and calls for different volumes run
   * in parallel.
   */
  function withVolume<T>(disk: DiskSpec, act: (volume: Volume, is_new: boolean) => Promise<T>): Promise<T> {
    return turns.take(keyOf(disk), async () => {
      const is_new = announced.delete(keyOf(disk));
      const provider = await needProvider(paths, String(disk.logical_id[0]));
      return await act(
        new Volume(provider, disk, { ...host.diskParams('ext'), ...disk.params }, records),
        is_new,
      );
    });
  }

  async function open(volume: Volume, disk: DiskSpec, use: DiskUse): Promise<Attachment> {
    const known = opened.get(keyOf(disk));
    if (known?.use === use && performance.now() - known.at_ms < opened_max_age_ms) return known.device;
    // On the target of a migration, Ganeti runs `close` before `open`. The target is recognized by the device
    // not being open here. That test fails for a guest that uses a URI, which never has the device open.
    const is_target =
      use === 'migration' &&
      known === undefined &&
      volume.params.access !== 'userspace' &&
      !(await volume.isOpen());
    const device = await volume.attach();
    if (is_target) await volume.run('close');
    await volume.run('open', { VOL_OPEN_EXCLUSIVE: use === 'exclusive' ? 'True' : 'False' });
    await deactivateGuestVolumes(device.node);
    opened.set(keyOf(disk), { device, use, at_ms: performance.now() });
    return device;
  }

  function create(
    disk: DiskSpec,
    fill: (device: Attachment, zeroed: boolean) => Promise<number>,
  ): Promise<void> {
    return withVolume(disk, (volume, is_new) =>
      createVolume(volume, records, disk.size, is_new, async () => {
        const { zeroed } = volume.provider;
        try {
          const device = await open(volume, disk, 'exclusive');
          const filled = await fill(device, zeroed);
          if (!zeroed) await zeroRange(device.node, filled, device.size_bytes - filled);
        } finally {
          opened.delete(keyOf(disk));
        }
        await volume.detach();
      }),
    );
  }

  async function lookUp(volume: Volume): Promise<Attachment | string> {
    const { name } = volume.provider;
    const last = hanging.get(name);
    if (last !== undefined && performance.now() < last.until_ms) throw last.error;
    return await volume.find().catch((error: unknown) => {
      if (isHanging(error)) hanging.set(name, { error, until_ms: performance.now() + hanging_ms });
      throw error;
    });
  }

  async function report({ scripts, ...provider }: Provider): Promise<ProviderReport> {
    try {
      const params = { ...host.diskParams('ext'), [timeout_param]: report_timeout_s };
      const space = await spaceOf({ ...provider, scripts }, params);
      return { ...provider, ...(space && { space }) };
    } catch (error) {
      return { ...provider, space_problem: (error as Error).message };
    }
  }

  const withDevice = withBlockDevice((disk) => {
    const known = opened.get(keyOf(disk));
    if (known === undefined)
      throw new DriverError('failed', `volume ${keyOf(disk)} is not active on this node`);
    return known.device.node;
  });

  const driver: StorageDriver = {
    ...createVolumeIo(withDevice),
    capabilities: () => Promise.resolve({ available: true, reason: '', details: {} }),
    // These lists are empty, because Ganeti's ExtStorage interface has no script that lists volumes.
    pools: () => Promise.resolve([]),
    list: () => Promise.resolve([]),
    providers: async () => await Promise.all((await listProviders(paths)).map(report)),
    checkNew: (disk) =>
      withVolume(disk, async (volume) => {
        await checkNewVolume(volume, disk.size);
        if (announced.size >= max_announced) announced.clear();
        announced.add(keyOf(disk));
      }),
    checkUsable: (disk) => withVolume(disk, () => Promise.resolve()),
    tag: (disk) => withVolume(disk, (volume) => volume.whileAttached(() => volume.label())),

    info: (disk) =>
      withVolume(disk, async (volume) => {
        const known = opened.get(keyOf(disk));
        // Expire the cached entry. A start calls `info` first, and must then run `open` again, because
        // another node may have used the volume meanwhile.
        if (known !== undefined) opened.set(keyOf(disk), { ...known, at_ms: Number.NEGATIVE_INFINITY });
        const found = await lookUp(volume);
        if (typeof found === 'string')
          return { exists: false, size: 0, path: `${volumePath('ext', disk.logical_id)} (${found})` };
        const unfinished = (await unzeroedFrom(found, volume.name)) !== null;
        return {
          exists: true,
          size: Math.floor(found.size_bytes / bytes_per_mib),
          path: found.path,
          ...(unfinished && { unfinished }),
        };
      }),

    create: (disk) => create(disk, () => Promise.resolve(0)),

    copy: (disk, source, options) =>
      create(disk, async ({ node }, zeroed) => {
        await copyToDevice(node, source, disk.size * bytes_per_mib, { ...options, zeroed });
        return disk.size * bytes_per_mib;
      }),

    grow: (disk, fence = no_fence) =>
      withVolume(disk, async (volume) => {
        const was_attached = await volume.isAttached();
        await open(volume, disk, 'exclusive');
        await growVolume(volume, disk.size, fence);
        if (was_attached) return;
        opened.delete(keyOf(disk));
        await volume.detach();
      }),

    remove: (disk) =>
      withVolume(disk, async (volume) => {
        opened.delete(keyOf(disk));
        await volume.remove();
      }),

    activate: (disk, use) =>
      withVolume(disk, async (volume): Promise<DiskAccess> => {
        const device = await open(volume, disk, use);
        if (use === 'migration' && (await unzeroedFrom(device, volume.name)) !== null)
          throw new DriverError(
            'failed',
            `volume ${volume.name} was not grown completely`,
            `repeat skein instance grow-disk, or restart instance ${disk.instance_name}`,
          );
        return accessOf(volume, device);
      }),

    snapshots: {
      isPossible: ({ disk }) =>
        withVolume(disk, async ({ provider }) => provider.scripts.includes('snapshot')),
      create: ({ disk, snapshot }) =>
        withVolume(disk, async (volume) => {
          const env = {
            VOL_SNAPSHOT_NAME: String(snapshot.logical_id[1]),
            VOL_SNAPSHOT_SIZE: String(snapshot.size),
          };
          await volume.whileAttached(() => volume.run('snapshot', env));
        }),
    },

    async deactivate(disk) {
      if ((await records.get(String(disk.logical_id[1]), 'attached')) === null) return;
      await withVolume(disk, async (volume) => {
        if (await volume.isOpen()) return;
        opened.delete(keyOf(disk));
        await volume.detach();
      });
    },
  };
  return withFencedWrites(driver, withDevice);
}
