/** Writes an image to the first disk of an instance whose guest does not run, fenced as a restore is. */
import { diskSpecs } from '../guests/guest-spec.ts';
import { evictClients, hasClients } from './disk-clients.ts';
import { withFencedStorage } from './fence-program.ts';
import { needNoGuest, ownDisks } from './instance.ts';
import { type Actions, instanceOf } from './types.ts';

const bytes_per_mib = 1 << 20;

/** Done again, it begins anew. What is on the disk behind the image stays. */
export const writeOsImage: Actions['os.image'] = async (world, { instance: uuid, image, disk }, ctx) => {
  const instance = instanceOf(world, uuid);
  const template = disk?.template ?? instance.disk_template;
  const spec = disk?.spec ?? diskSpecs(world.state, instance)[0];
  if (spec === undefined) throw new Error(`${instance.name} has no disk to write the OS image to`);
  await needNoGuest(world, instance);
  if (disk === undefined && hasClients(instance)) await evictClients(world, instance, ctx.signal);
  const pieces = world.drivers.os.readImage(image, spec.size * bytes_per_mib, ctx.signal);
  await withFencedStorage(world, template, [spec], ctx.signal, async (storage) => {
    for await (const { offset, bytes, size_bytes } of pieces) {
      // Only now: an image that is refused leaves the second copies in sync.
      if (offset === 0 && disk === undefined) await ownDisks(world, instance);
      // So holes stay holes.
      const is_there = bytes.equals(await storage.read(spec, offset, bytes.length));
      ctx.signal.throwIfAborted();
      if (!is_there) await storage.write(spec, offset, bytes);
      const done = offset + bytes.length;
      ctx.progress({ text: 'writing the image', done, total: size_bytes, unit: 'bytes', eta_s: null });
    }
    await storage.sync(spec);
  });
  return null;
};
