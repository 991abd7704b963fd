/**
 * Writes an OS image to a disk of an instance whose guest is not running. Unless the disk is local, the
 * writing process is fenced: it is killed if this node loses its lease, so it cannot write after a failover.
 */

import { isLocal } from '../../../config/disk-templates.ts';
import type { ImagePiece, ReadableImage } from '../../../drivers/image/types.ts';
import { copyExtents } from '../../../drivers/storage/copy/copy-extents.ts';
import {
  pieceOf,
  volume_chunks,
  volumeTarget,
  wholeSource,
} from '../../../drivers/storage/copy/volume-sides.ts';
import { isImageLocation } from '../../../ops/opcodes/instance/os-image.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { copying, copyRate, pacer, reporter } from '../disks/copy-control.ts';
import { clientRecorder, evictClients, hasClients } from '../disks/disk-clients.ts';
import { copyDiskHere } from '../disks/disk-copy.ts';
import { activateDisk, withActiveDisks } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { needNoGuest, ownDisks } from '../guests/instance.ts';
import { fenceProgram, withFencedStorage } from '../steps/fence-program.ts';
import { imageFileOn } from './image-files.ts';
import { cachedImage, imageDriver, imageTask } from './images.ts';

const writing = 'writing the image';

function writePieces(
  world: ActionWorld,
  { template, spec }: PlacedDisk,
  pieces: AsyncIterable<ImagePiece>,
  ctx: ActionContext,
): Promise<void> {
  return withFencedStorage(world, template, [spec], ctx.signal, async (storage) => {
    const target = volumeTarget(storage, spec);
    const report = reporter(world.env, ctx);
    const pace = pacer(world.env, () => copyRate(world.state));
    for await (const { offset, bytes, size_bytes } of pieces) {
      ctx.signal.throwIfAborted();
      await pace(await target.write(pieceOf(bytes), { offset: 0, length: bytes.length }, offset, false));
      report(writing, offset + bytes.length, size_bytes);
    }
    await target.sync();
  });
}

function writeRaw(
  world: ActionWorld,
  { template, spec }: PlacedDisk,
  { disk_bytes: size_bytes, read }: ReadableImage,
  ctx: ActionContext,
): Promise<unknown> {
  const options = { ...copying(world, ctx, writing, size_bytes), ...volume_chunks, size_bytes };
  return read((from) =>
    withFencedStorage(world, template, [spec], ctx.signal, (storage) =>
      copyExtents(wholeSource(from, 'the image'), volumeTarget(storage, spec), options),
    ),
  );
}

/** Fills a new disk from an image file on another node. */
async function fetchImageFile(
  world: ActionWorld,
  { template, spec }: PlacedDisk,
  from: string,
  ctx: ActionContext,
): Promise<null> {
  const control = copying(world, ctx, writing, spec.size * bytes_per_mib);
  await withFencedStorage(world, template, [spec], ctx.signal, (storage) =>
    copyDiskHere(world.env, imageFileOn(world, from, spec.uuid), { storage, disk: spec }, control),
  );
  return null;
}

/** A repeated call starts from the beginning. Data on the disk beyond the end of the image is kept. */
export const writeOsImage: Actions['os.image'] = async (
  world,
  { instance: uuid, image, disk, from },
  ctx,
) => {
  const instance = instanceOf(world, uuid);
  const template = disk?.template ?? instance.disk_template;
  const spec = disk?.spec ?? diskSpecs(world.state, instance)[0];
  if (spec === undefined) throw new Error(`${instance.name} has no disk to write the OS image to`);
  const placed = { template, spec };
  await needNoGuest(world, instance);
  if (from !== undefined) return await fetchImageFile(world, placed, from, ctx);
  // The disks of an import can be far larger than an OS image.
  const task = { ...imageTask(world, ctx), prefers_speed: disk !== undefined };
  const source = isImageLocation(image) ? image : await cachedImage(world, image, task);
  // Check again that the image is shared or belongs to the instance's project. The job does not lock the
  // image, so another project may have added an image under this name since the job began.
  const owner = typeof source === 'string' ? undefined : source.project;
  if (owner !== undefined && owner !== instance.project) throw new Error(`there is no image ${image}`);
  if (disk === undefined && hasClients(instance)) await evictClients(world, instance, ctx.signal);
  await imageDriver(world.drivers).open(source, spec.size * bytes_per_mib, task, (opened) =>
    withActiveDisks(world, [placed], async () => {
      ctx.signal.throwIfAborted();
      // `ownDisks` marks the secondary replicas as out of sync. It comes after the checks of the image, so
      // that a refused image leaves the replicas in sync.
      if (disk === undefined) await ownDisks(world, instance);
      if (opened.kind === 'stream') return writePieces(world, placed, opened.pieces, ctx);
      // QEMU's own limit of the rate would count the holes too.
      if (opened.kind === 'raw' || copyRate(world.state) > 0)
        return void (await writeRaw(world, placed, opened, ctx));
      const record = clientRecorder(world, [placed]);
      await opened.writeTo({
        path: await activateDisk(world, placed),
        size_mib: spec.size,
        ...(!isLocal(template) && { admit: (pid: number) => fenceProgram(world, pid, ctx.signal) }),
        ...(record && { opened: () => record() }),
      });
      await storageOf(world.drivers, template).sync(spec);
    }),
  );
  return null;
};
