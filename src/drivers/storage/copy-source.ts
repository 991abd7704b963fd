/** Opens the source of a copy, which may be a file, a block device or a URI. */

import { constants } from 'node:fs';
import { filesFor, type OpenFile } from './storage-files.ts';
import type { DiskAccess } from './types.ts';
import { openLocalExport } from './uri/nbd-source.ts';
import { openUri } from './uri/open-uri.ts';

export async function withSource<T>(
  source: DiskAccess,
  signal: AbortSignal,
  use: (from: Pick<OpenFile, 'read'>) => Promise<T>,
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
