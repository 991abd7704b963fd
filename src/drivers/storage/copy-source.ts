/** Opens the source of a copy, which may be a file, a block device or a URI. */

import { constants } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { holesBy, readHoles } from './holes.ts';
import { filesFor, type OpenFile } from './storage-files.ts';
import type { DiskAccess } from './types.ts';
import { openLocalExport } from './uri/nbd-source.ts';
import { openUri } from './uri/open-uri.ts';

type Reader = Pick<OpenFile, 'read'>;

const zeros = Buffer.alloc(8 << 20);
/** Reading so little takes less time than looking for its holes. */
const always_read_bytes = 16 << 20;

/** The holes of the source are not read. The caller must not change the buffers that it gets. */
export function withSource<T>(
  source: DiskAccess,
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  const isHole = holesBy(readHoles(source, signal));
  return withOpenSource(source, signal, (from) =>
    use({
      async read(length, offset) {
        const skips = offset >= always_read_bytes && length <= zeros.length && (await isHole(offset, length));
        // A long run of holes must not keep the event loop from its other work.
        return skips ? setImmediate(zeros.subarray(0, length)) : from.read(length, offset);
      },
    }),
  );
}

async function withOpenSource<T>(
  source: DiskAccess,
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  if (source.kind !== 'uri') {
    // The path of a block device is usually a link.
    const flags = constants.O_RDONLY | (source.kind === 'file' ? constants.O_NOFOLLOW : 0);
    return filesFor(source.path).withFile(source.path, flags, use);
  }
  const volume =
    (await openLocalExport(source.uri, signal)) ?? (await openUri(source.uri, { writable: false, signal }));
  try {
    return await use({
      read: (length, offset) =>
        volume.read(Math.max(0, Math.min(length, volume.size_bytes - offset)), offset),
    });
  } finally {
    await volume.close();
  }
}
