/**
 * Fills a new disk from a dump, which is the file of one disk in an export and may be on any node. A raw
 * image is copied, and the output of an export script is passed to the import script of an OS definition.
 */

import type { ChunkReader } from '../../../drivers/export/types.ts';
import type { Actions } from '../../base/steps/types.ts';
import { copying } from '../disks/copy-control.ts';
import { specOf } from '../disks/disk.ts';
import { dump_timeout_ms, runOs } from '../guests/instance.ts';
import { withFencedStorage } from '../steps/fence-program.ts';
import {
  copyChunks,
  dataChunks,
  joinChunks,
  mapOfOffsets,
  patientAsk,
  unpackChunk,
} from './export-chunks.ts';

export const restoreDump: Actions['export.restore'] = async (world, args, ctx) => {
  const { disk, from, path, size_bytes, os } = args;
  const { spec, template } = specOf(world, disk);
  const ask = patientAsk(world, ctx);
  const compress = args.compress && from !== world.node_uuid;
  const reader: ChunkReader = {
    map: mapOfOffsets((offset) => ask(from, 'export.map', { path, offset })),
    async read(offset) {
      const chunk = await ask(from, 'export.read', { path, offset, compress });
      return chunk && (await unpackChunk(world.drivers, chunk));
    },
  };
  const control = copying(world, ctx, `restoring disk ${spec.index}`, size_bytes);
  if (os !== null) {
    const { instance } = world.state.get('disks', disk)!;
    const dump = joinChunks(dataChunks(reader, size_bytes, control), size_bytes);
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
  await withFencedStorage(world, template, [spec], ctx.signal, (storage) => {
    const write = (bytes: Uint8Array, offset: number) => storage.write(spec, offset, bytes);
    return copyChunks(reader, size_bytes, { write, sync: () => storage.sync(spec) }, control);
  });
  return null;
};
