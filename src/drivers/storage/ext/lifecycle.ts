/**
 * Creates and grows the volumes of an external storage provider (a directory of scripts), so that a guest
 * never sees earlier data in them.
 */

import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import type { WriteFence } from '../types.ts';
import { unzeroedFrom, zeroNewSpace } from './new-space.ts';
import type { Records } from './records.ts';
import { isOwnParam, spaceOf } from './scripts.ts';
import type { Attachment, Volume } from './volume.ts';

async function checkSpace({ provider, params }: Volume, more_mib: number): Promise<void> {
  const space = await spaceOf(provider, params);
  if (space !== undefined && space.free_mib < more_mib)
    throw new DriverError(
      'no-space',
      `not enough space in storage provider ${provider.name}: ${more_mib} MiB are needed, ${space.free_mib} MiB are free`,
    );
}

/** Throws if creating the volume would fail, without changing anything. */
export async function checkNewVolume(volume: Volume, size_mib: number): Promise<void> {
  const { provider, params } = volume;
  const known = ['provider', 'access', ...provider.parameters.map(({ name }) => name)];
  const unknown = Object.keys(params).find((key) => !isOwnParam(key) && !known.includes(key.toLowerCase()));
  if (unknown !== undefined)
    throw new DriverError(
      'invalid',
      `storage provider ${provider.name} has no parameter ${JSON.stringify(unknown)}: expected ${known.join(', ')}`,
    );
  await checkSpace(volume, size_mib);
}

function needSize({ provider, name }: Volume, { size_bytes }: Attachment, size_mib: number): void {
  if (size_bytes < size_mib * bytes_per_mib)
    throw new DriverError(
      'failed',
      `storage provider ${provider.name}: volume ${name} has ${Math.floor(size_bytes / bytes_per_mib)} MiB, expected ${size_mib}`,
    );
}

/**
 * Creates and fills a volume, or finishes an interrupted creation.
 * @param is_new True if the volume's name has never been used, so that it need not be looked up.
 * @param fill Writes the volume's initial contents.
 */
export async function createVolume(
  volume: Volume,
  records: Records,
  size_mib: number,
  is_new: boolean,
  fill: (device: Attachment) => Promise<void>,
): Promise<void> {
  const found = is_new ? 'it is new' : await volume.find();
  const exists = typeof found !== 'string';
  if (exists && (await records.get(volume.name, 'new')) === null) {
    // A provider may round the size up.
    if (found.size_bytes >= size_mib * bytes_per_mib) return;
    throw new DriverError(
      'exists',
      `volume ${volume.name} already exists with ${found.size_bytes / bytes_per_mib} MiB, not ${size_mib}`,
      'check what the volume contains before you remove it',
    );
  }
  await records.set(volume.name, 'new');
  try {
    if (!exists) await volume.run('create', { VOL_SIZE: String(size_mib) });
    const device = exists ? found : await volume.attach();
    needSize(volume, device, size_mib);
    await volume.label();
    await fill(device);
    await records.delete(volume.name, 'new');
  } catch (error) {
    // If this fails too, the rollback of the job calls `remove`, which tries again.
    await volume.remove().catch(() => undefined);
    throw error;
  }
}

/**
 * Grows a volume and zeroes its new space. It also completes the zeroing of an earlier call that was
 * interrupted.
 */
export async function growVolume(volume: Volume, size_mib: number, fence: WriteFence): Promise<void> {
  const before = await volume.attach();
  const from = await unzeroedFrom(before, volume.name);
  if (from !== null) await zeroNewSpace(before, volume.name, from, fence);
  const had_mib = Math.floor(before.size_bytes / bytes_per_mib);
  if (had_mib >= size_mib) return;
  await checkSpace(volume, size_mib - had_mib);
  // A script that fails may have enlarged the volume all the same.
  const failure = await volume
    .run('grow', { VOL_SIZE: String(had_mib), VOL_NEW_SIZE: String(size_mib) })
    .then(
      () => null,
      (error: Error) => error,
    );
  const after = await volume.attach().catch((error: unknown) => Promise.reject(failure ?? error));
  if (!volume.provider.zeroed && after.size_bytes > before.size_bytes)
    await zeroNewSpace(after, volume.name, before.size_bytes, fence);
  if (failure !== null) throw failure;
  needSize(volume, after, size_mib);
}
