/** Describes where a volume may hold data. Whatever is not known to be a hole counts as data. */

import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Extent } from '../../nbd/nbd-connection.ts';

/** Describes a volume from the requested offset up to `end`. All that is not in `data` reads as zeros. */
export interface MappedRange {
  /** It is greater than the requested offset, and may be less than the requested end. */
  readonly end: number;
  /** The extents are in ascending order, and do not overlap. */
  readonly data: readonly Extent[];
}

export type DataMap = (offset: number, end: number) => Promise<MappedRange>;

/** A range ends after this many extents, so that memory and messages do not grow with the volume. */
const max_extents = 4096;
/** After a failure to find the holes, this much counts as data before the next attempt. */
const unmapped_bytes = 1024 * bytes_per_mib;

export const all_data: DataMap = async (offset, end) => ({ end, data: [{ offset, length: end - offset }] });
export const no_data: DataMap = async (_offset, end) => ({ end, data: [] });

/** Wraps a map whose failure should only slow a copy down. A real fault shows when the data is read. */
export const orAllData =
  (map: DataMap): DataMap =>
  (offset, end) =>
    map(offset, end).catch(() => all_data(offset, Math.min(end, offset + unmapped_bytes)));

/** Builds a {@link MappedRange} from ascending extents. It leaves out holes that cover no whole MiB. */
export class RangeBuilder {
  readonly #data: { offset: number; length: number }[] = [];
  #end: number;

  constructor(offset: number) {
    this.#end = offset;
  }

  get is_full(): boolean {
    return this.#data.length >= max_extents;
  }

  get range(): MappedRange {
    return { end: this.#end, data: this.#data };
  }

  holeUntil(end: number): void {
    this.#end = Math.max(this.#end, end);
  }

  dataUntil(end: number): void {
    if (end <= this.#end) return;
    const last = this.#data.at(-1);
    const is_near =
      last && Math.ceil((last.offset + last.length) / bytes_per_mib) >= Math.floor(this.#end / bytes_per_mib);
    if (is_near) last.length = end - last.offset;
    else this.#data.push({ offset: this.#end, length: end - this.#end });
    this.#end = end;
  }
}

/** Returns the map of a source that lists its data in ascending order. */
export const mapOfExtents =
  (dataIn: (range: Extent) => AsyncIterable<Extent> | Iterable<Extent>): DataMap =>
  async (offset, end) => {
    const builder = new RangeBuilder(offset);
    for await (const extent of dataIn({ offset, length: end - offset })) {
      builder.holeUntil(extent.offset);
      builder.dataUntil(extent.offset + extent.length);
      if (builder.is_full) return builder.range;
    }
    builder.holeUntil(end);
    return builder.range;
  };
