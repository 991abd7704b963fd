/** Creates, grows and removes RBD images. The caller keeps two changes of one image from overlapping. */

import { setTimeout as sleep } from 'node:timers/promises';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import { no_such_object, runCeph } from './ceph-command.ts';
import { type Image, imageSpec } from './image-name.ts';
import { checkFreeSpace } from './pool-usage.ts';

/**
 * How long to wait for Ceph to forget a killed client. Ceph does so after 30 s, and until then refuses to
 * remove the client's image or to pass its lock on.
 */
const dead_client_ms = 60_000;
const retry_ms = 1_000;
/**
 * Removing an image visits every one of its objects. The timeout restarts whenever the removal advances by 1
 * %.
 */
const remove_timeout_ms = 3_600_000;

/** A copy has this name until it is complete. */
export const temporaryOf = (image: Image): Image => ({ ...image, name: `${image.name}.new` });

/** Returns the size of the image in MiB, or null if it does not exist. */
export async function sizeOf(image: Image): Promise<number | null> {
  const args = ['info', '--format', 'json', imageSpec(image)];
  const text = await runCeph('rbd', image, args, { tolerate: no_such_object });
  return text === '' ? null : JSON.parse(text).size / bytes_per_mib;
}

/** @param fill writes the image before it gets its name */
export async function createImage(
  image: Image,
  size_mib: number,
  fill?: (temporary: Image) => Promise<void>,
): Promise<void> {
  const present_mib = await sizeOf(image);
  if (present_mib === size_mib) return;
  if (present_mib !== null)
    throw new DriverError(
      'exists',
      `RBD image ${imageSpec(image)} already exists with ${present_mib} MiB, not ${size_mib}`,
      'check what the image contains before you remove it',
    );
  await checkFreeSpace(image, size_mib);
  const create = (each: Image) => runCeph('rbd', each, ['create', '--size', `${size_mib}M`, imageSpec(each)]);
  if (fill === undefined) return void (await create(image));
  const temporary = temporaryOf(image);
  await removeImage(temporary);
  try {
    await create(temporary);
    await fill(temporary);
    await runCeph('rbd', image, ['rename', imageSpec(temporary), imageSpec(image)]);
  } catch (error) {
    // If this fails too, the rollback of the job calls `remove`, which tries again.
    await removeImage(temporary).catch(() => undefined);
    throw error;
  }
}

export async function growImage(image: Image, size_mib: number): Promise<void> {
  const present_mib = await sizeOf(image);
  if (present_mib === null)
    throw new DriverError('not-found', `RBD image ${imageSpec(image)} does not exist`);
  if (present_mib >= size_mib) return;
  const args = ['resize', '--no-progress', '--size', `${size_mib}M`, imageSpec(image)];
  await runCeph('rbd', image, args, { timeout_ms: 2 * dead_client_ms });
}

export async function removeImage(image: Image): Promise<void> {
  // Query the image first only to fail quickly if Ceph hangs. The result is ignored, because an image whose
  // removal was interrupted is not found, but must still be removed.
  await sizeOf(image);
  const deadline_ms = performance.now() + dead_client_ms;
  for (;;) {
    try {
      const options = { timeout_ms: remove_timeout_ms, tolerate: no_such_object };
      return void (await runCeph('rbd', image, ['rm', imageSpec(image)], options));
    } catch (error) {
      if (!/still has watchers/.test((error as Error).message) || performance.now() > deadline_ms)
        throw error;
    }
    await sleep(retry_ms);
  }
}
