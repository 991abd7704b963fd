/**
 * Writes an OS image to a disk of an instance whose guest is not running. Unless the disk is local, the
 * writing process is fenced: it is killed if this node loses its lease, so it cannot write after a failover.
 */
import { isLocal } from '../../../config/disk-templates.ts';
import type { ImagePiece } from '../../../drivers/image/types.ts';
import { isImageLocation } from '../../../ops/opcodes/instance/os-image.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { clientRecorder, evictClients, hasClients } from '../disks/disk-clients.ts';
import { activateDisk, withActiveDisks } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { needNoGuest, ownDisks } from '../guests/instance.ts';
import { fenceProgram, withFencedStorage } from '../steps/fence-program.ts';
import { cachedImage, imageDriver, imageTask } from './images.ts';

function writePieces(
  world: ActionWorld,
  { template, spec }: PlacedDisk,
  pieces: AsyncIterable<ImagePiece>,
  ctx: ActionContext,
): Promise<void> {
  return withFencedStorage(world, template, [spec], ctx.signal, async (storage) => {
    for await (const { offset, bytes, size_bytes } of pieces) {
      // Skip data that is already on the disk, so that holes in the disk stay holes.
      const is_there = bytes.equals(await storage.read(spec, offset, bytes.length));
      ctx.signal.throwIfAborted();
      if (!is_there) await storage.write(spec, offset, bytes);
      imageTask(ctx).progress('writing the image', offset + bytes.length, size_bytes);
    }
    await storage.sync(spec);
  });
}

/** A repeated call starts from the beginning. Data on the disk beyond the end of the image is kept. */
export const writeOsImage: Actions['os.image'] = async (world, { instance: uuid, image, disk }, ctx) => {
  const instance = instanceOf(world, uuid);
  const template = disk?.template ?? instance.disk_template;
  const spec = disk?.spec ?? diskSpecs(world.state, instance)[0];
  if (spec === undefined) throw new Error(`${instance.name} has no disk to write the OS image to`);
  const placed = { template, spec };
  await needNoGuest(world, instance);
  // The disks of an import can be far larger than an OS image.
  const task = { ...imageTask(ctx), prefers_speed: disk !== undefined };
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
