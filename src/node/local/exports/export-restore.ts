/**
 * Fills a new disk from a dump, which is the file of one disk in an export and may be on any node. A raw
 * image is copied, and the output of an export script is passed to the import script of an OS definition.
 */

import type { ChunkReader } from '../../../drivers/export/types.ts';
import type { Actions } from '../../base/steps/types.ts';
import { copying, specOf } from '../disks/disk.ts';
import { dump_timeout_ms, runOs } from '../guests/instance.ts';
import { withFencedStorage } from '../steps/fence-program.ts';
import { dataChunks, joinChunks, overlapped, patientAsk, unpackChunk } from './export-chunks.ts';

export const restoreDump: Actions['export.restore'] = async (world, args, ctx) => {
  const { disk, from, path, size_bytes, os } = args;
  const { spec, template } = specOf(world, disk);
  const ask = patientAsk(world, ctx);
  const compress = args.compress && from !== world.node_uuid;
  const reader: ChunkReader = {
    map: (offset) => ask(from, 'export.map', { path, offset }),
    async read(offset) {
      const chunk = await ask(from, 'export.read', { path, offset, compress });
      return chunk && (await unpackChunk(world.drivers, chunk));
    },
  };
  const { progress } = copying(world, ctx, `restoring disk ${spec.index}`, size_bytes);
  const chunks = dataChunks(reader, size_bytes, progress);
  if (os !== null) {
    const { instance } = world.state.get('disks', disk)!;
    const dump = joinChunks(chunks, size_bytes);
    return await runOs(
      world,
      { instance, reinstall: false, force_variant: true, osparams: {} },
      ctx,
      'import',
      (run) =>
        world.drivers.os.importDisk(
          { ...run, os, timeout_ms: dump_timeout_ms },
          spec.index,
          dump,
          ctx.signal,
        ),
    );
  }
  await withFencedStorage(world, template, [spec], ctx.signal, async (storage) => {
    // A new volume reads as zeros, so only the chunks that contain data are written.
    for await (const _ of overlapped(chunks, ({ offset, bytes }) => storage.write(spec, offset, bytes)))
      ctx.signal.throwIfAborted();
    await storage.sync(spec);
  });
  return null;
};
