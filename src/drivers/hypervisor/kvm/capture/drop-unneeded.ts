/**
 * Discards the clusters that a reader will not need from a view, which is a block node that shows a disk as
 * it was at one instant. QEMU's copy-before-write filter then does not save them to its scratch file when the
 * guest overwrites them. This runs after the instant. The filter's own option `bitmap` would be fixed when
 * the filter is created, and would therefore miss the writes between then and the instant.
 */

import { DiskReader, dropClusters } from '../../../nbd/disk-reader.ts';
import { type Extent, NbdConnection, type NbdExport, type NbdLimits } from '../../../nbd/nbd-connection.ts';

export interface ViewExports {
  /**
   * The export of the view, which shows the disk at the instant. It is writable, so that it accepts trims.
   */
  readonly view: NbdExport;
  readonly scratch: NbdExport;
  /** The name of the view's bitmap of changes, if only the changed ranges will be read. */
  readonly changes: string | undefined;
}

/** The disk is processed in windows of this size, which bounds the number of extents in memory. */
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
    // Before version 8.0, QEMU may report a hole in the view that the guest created after the instant. The
    // data of that cluster was saved to the scratch file before the hole appeared. The scratch file therefore
    // reports the cluster, provided that it is queried after the view.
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
