/**
 * A map of the state of each 64 KiB cluster of a disk in a qcow2 file. It takes two bits per cluster, which
 * is 4 MiB for a disk of 1 TiB.
 */

import type { Extent } from '../../nbd/nbd-connection.ts';

export const cluster_bytes = 1 << 16;

/** `absent` means that the cluster comes from the backing file, or reads as zeros if there is none. */
export const cluster_states = { absent: 0, data: 1, zero: 2 } as const;
export type ClusterState = (typeof cluster_states)[keyof typeof cluster_states];

export class ClusterMap {
  readonly clusters: number;
  readonly #bits: Uint8Array;

  constructor(size_bytes: number) {
    if (size_bytes % cluster_bytes !== 0)
      throw new Error(`the disk has ${size_bytes} bytes: expected a multiple of ${cluster_bytes}`);
    this.clusters = size_bytes / cluster_bytes;
    this.#bits = new Uint8Array(Math.ceil(this.clusters / 4));
  }

  get(cluster: number): ClusterState {
    return (((this.#bits[cluster >>> 2] ?? 0) >> ((cluster & 3) * 2)) & 3) as ClusterState;
  }

  set(cluster: number, state: ClusterState): void {
    const shift = (cluster & 3) * 2;
    this.#bits[cluster >>> 2] = (this.#bits[cluster >>> 2]! & ~(3 << shift)) | (state << shift);
  }

  /** Marks every cluster that the extent touches. */
  mark({ offset, length }: Extent, state: ClusterState): void {
    const end = Math.min(this.clusters, Math.ceil((offset + length) / cluster_bytes));
    for (let cluster = Math.floor(offset / cluster_bytes); cluster < end; cluster++) this.set(cluster, state);
  }

  count(state: ClusterState): number {
    let found = 0;
    for (let cluster = 0; cluster < this.clusters; cluster++) if (this.get(cluster) === state) found++;
    return found;
  }

  /** The ranges that have this state, in order, none longer than `most_bytes`. */
  *extents(state: ClusterState, most_bytes: number): Generator<Extent> {
    const most = most_bytes / cluster_bytes;
    for (let first = 0; first < this.clusters;) {
      let end = first;
      while (end < this.clusters && end - first < most && this.get(end) === state) end++;
      if (end > first) yield { offset: first * cluster_bytes, length: (end - first) * cluster_bytes };
      first = Math.max(end, first + 1);
    }
  }

  /** The ranges with data, grouped so that each group fits into `most_bytes`. */
  *batches(most_bytes: number): Generator<{ readonly extents: readonly Extent[]; readonly bytes: number }> {
    let batch = { extents: [] as Extent[], bytes: 0 };
    for (const extent of this.extents(cluster_states.data, most_bytes)) {
      if (batch.bytes + extent.length > most_bytes) {
        yield batch;
        batch = { extents: [], bytes: 0 };
      }
      batch.extents.push(extent);
      batch.bytes += extent.length;
    }
    if (batch.bytes > 0) yield batch;
  }
}
