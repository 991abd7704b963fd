/**
 * Drops the clusters of a view that its reader will not need, so that QEMU does not save them when the guest
 * overwrites them. This runs after the instant. The filter's own option `bitmap` would be fixed when the
 * filter is created, and would therefore miss the writes between then and the instant.
 */

import { DiskReader, dropClusters } from '../../../nbd/disk-reader.ts';
import { type Extent, NbdConnection, type NbdExport, type NbdLimits } from '../../../nbd/nbd-connection.ts';

export interface ViewExports {
  /** Writable, so that it accepts trims. */
  readonly view: NbdExport;
  readonly scratch: NbdExport;
  /** The view's bitmap of changes, if only those will be read. */
  readonly changes: string | undefined;
}

/** It bounds the number of extents in memory. */
const window_bytes = 1 << 30;

function* gaps({ offset, length }: Extent, needed: readonly Extent[]): Generator<Extent> {
  let at = offset;
  for (const extent of needed.toSorted((a, b) => a.offset - b.offset)) {
    if (extent.offset > at) yield { offset: at, length: extent.offset - at };
    at = Math.max(at, extent.offset + extent.length);
  }
  if (at < offset + length) yield { offset: at, length: offset + length - at };
}

export async function dropUnneeded(
  { view, scratch, changes }: ViewExports,
  limits: NbdLimits,
): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, ...(limits.signal ? [limits.signal] : [])]);
  const options = { ...limits, signal };
  try {
    const trims = await NbdConnection.open(view, options);
    // Before version 8.0, QEMU may report a hole that the guest has made after the instant. The data of that
    // cluster was saved before the hole appeared, so the scratch file shows it as long as it is asked second.
    const readers = [await DiskReader.open(view, { ...options, changes })];
    if (changes === undefined) readers.push(await DiskReader.open(scratch, options));
    for (let offset = 0; offset < trims.size_bytes; offset += window_bytes) {
      const window = { offset, length: Math.min(window_bytes, trims.size_bytes - offset) };
      const needed: Extent[] = [];
      for (const reader of readers) for await (const extent of reader.wanted(window)) needed.push(extent);
      await Promise.all([...gaps(window, needed)].map((gap) => dropClusters(trims, gap)));
    }
  } finally {
    ended.abort();
  }
}
