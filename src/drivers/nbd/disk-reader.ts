/**
 * Reads a disk over NBD. The disk may be the view of a capture, which shows a running guest's disk as it was
 * at one instant (docs/internals/capture.md). Every such view must be read through this class, because it
 * avoids requests for which QEMU would return newer data.
 */

import { type Extent, NbdConnection, type NbdExport, type NbdLimits } from './nbd-connection.ts';

/** The unit in which QEMU's copy-before-write filter saves old data. */
export const cluster_bytes = 1 << 16;
/** The bitmap of a view that marks the clusters which were dropped because its reader does not need them. */
export const dropped_bitmap = 'dropped';

export interface DiskExport extends NbdExport {
  /**
   * True if the export is the view of a capture, which shows one instant while the guest goes on writing. A
   * view has the bitmap {@link dropped_bitmap}.
   */
  readonly is_view?: boolean;
}

export interface ReaderOptions extends NbdLimits {
  /** The dirty bitmap that marks what is to be copied. By default that is all data. */
  readonly changes?: string | undefined;
}

const status_bytes = 1 << 30;
const dirty_flag = 1;
const zero_flag = 2;

/** How to ask QEMU which ranges are to be copied. */
interface Selection {
  readonly context: string;
  isWanted(flags: number): boolean;
}

function selectionOf({ is_view }: DiskExport, changes: string | undefined): Selection {
  if (changes !== undefined)
    return { context: `qemu:dirty-bitmap:${changes}`, isWanted: (flags) => (flags & dirty_flag) !== 0 };
  return is_view
    ? { context: `qemu:dirty-bitmap:${dropped_bitmap}`, isWanted: (flags) => (flags & dirty_flag) === 0 }
    : { context: 'base:allocation', isWanted: (flags) => (flags & zero_flag) === 0 };
}

/**
 * Discards the whole clusters in a range of a capture's view, so that QEMU no longer preserves their data.
 * Partial clusters are skipped, because QEMU 7 aborts on them.
 */
export async function dropClusters(view: NbdConnection, { offset, length }: Extent): Promise<void> {
  const end = Math.floor((offset + length) / cluster_bytes) * cluster_bytes;
  for (let at = Math.ceil(offset / cluster_bytes) * cluster_bytes; at < end; at += status_bytes)
    await view.trim({ offset: at, length: Math.min(status_bytes, end - at) });
}

export class DiskReader {
  readonly size_bytes: number;
  readonly #connection: NbdConnection;
  readonly #selection: Selection;
  readonly #is_view: boolean;

  static async open(source: DiskExport, { changes, ...limits }: ReaderOptions = {}): Promise<DiskReader> {
    const selection = selectionOf(source, changes);
    const connection = await NbdConnection.open(source, { ...limits, context: selection.context });
    return new DiskReader(connection, selection, source.is_view === true);
  }

  private constructor(connection: NbdConnection, selection: Selection, is_view: boolean) {
    this.size_bytes = connection.size_bytes;
    this.#connection = connection;
    this.#selection = selection;
    this.#is_view = is_view;
  }

  /**
   * The parts of a range that are to be copied, in order. The rest is zeros, or unchanged if `changes` was
   * given.
   * @param answered is called for each answer of QEMU
   */
  async *wanted({ offset, length }: Extent, answered?: () => void): AsyncGenerator<Extent> {
    const end = Math.min(offset + length, this.size_bytes);
    for (let at = offset; at < end; answered?.()) {
      const extents = await this.#connection.status({ offset: at, length: Math.min(status_bytes, end - at) });
      if (extents.length === 0) throw new Error(`QEMU reports no block status at offset ${at}`);
      for (const extent of extents) {
        const part = { offset: at, length: Math.min(extent.length, end - at) };
        at += part.length;
        if (part.length > 0 && this.#selection.isWanted(extent.flags)) yield part;
      }
    }
  }

  /**
   * Reads a range. For a view, it is split so that no request spans two clusters. Before version 8.0, QEMU
   * answers a request that runs from a saved cluster into an unsaved one with the guest's new data.
   */
  async read(into: Buffer, offset: number): Promise<void> {
    if (!this.#is_view) return await this.#connection.read(into, offset);
    const reads: Promise<void>[] = [];
    for (let at = 0; at < into.length;) {
      const end = at + cluster_bytes - ((offset + at) % cluster_bytes);
      reads.push(this.#connection.read(into.subarray(at, end), offset + at));
      at = end;
    }
    await Promise.all(reads);
  }

  /** Frees the scratch space of a range that will not be read again. A later read of it fails. */
  async release(extent: Extent): Promise<void> {
    if (this.#is_view) await dropClusters(this.#connection, extent);
  }

  close(): void {
    this.#connection.close();
  }
}
