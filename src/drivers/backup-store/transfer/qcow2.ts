/**
 * qcow2 files (version 3) that can be written and read as streams. The order is: header, refcount table,
 * refcount blocks, L1 table, L2 tables, and then the data in the order of the disk. Only files with this
 * layout are read.
 */

import { ClusterMap, cluster_bytes, cluster_states } from './cluster-map.ts';

const magic = 0x5146_49fb;
const header_bytes = 104;
const backing_format_extension = 0xe279_2aca;
const backing_name_offset = 128;
const entries_per_table = cluster_bytes / 8;
const refcounts_per_block = cluster_bytes / 2;
/** In an L1 or L2 entry: the cluster has exactly one reference. */
const copied_flag = 1n << 63n;
const zero_flag = 1n;

/** Where each part begins, in clusters. */
export interface Layout {
  readonly refcount_blocks: number;
  readonly l1: number;
  readonly l2: number;
  readonly data: number;
  readonly end: number;
  /** The indexes in the L1 table that have an L2 table. */
  readonly tables: readonly number[];
}

const clustersFor = (entries: number): number => Math.ceil(entries / entries_per_table);
const entryFor = (cluster: number): bigint => copied_flag | BigInt(cluster * cluster_bytes);

export function layoutOf(map: ClusterMap): Layout {
  const tables: number[] = [];
  for (let cluster = 0; cluster < map.clusters; cluster++) {
    if (map.get(cluster) === cluster_states.absent) continue;
    tables.push(Math.floor(cluster / entries_per_table));
    cluster = (tables.at(-1)! + 1) * entries_per_table - 1;
  }
  const data_clusters = map.count(cluster_states.data);
  // Try increasing numbers of refcount blocks, because the blocks must also cover themselves.
  for (let blocks = 1; ; blocks++) {
    const refcount_blocks = 1 + clustersFor(blocks);
    const l1 = refcount_blocks + blocks;
    const l2 = l1 + clustersFor(clustersFor(map.clusters));
    const data = l2 + tables.length;
    const end = data + data_clusters;
    if (end <= blocks * refcounts_per_block) return { refcount_blocks, l1, l2, data, end, tables };
  }
}

function header(map: ClusterMap, layout: Layout, backing: string | null): Buffer {
  const bytes = Buffer.alloc(cluster_bytes);
  bytes.writeUInt32BE(magic, 0);
  bytes.writeUInt32BE(3, 4);
  bytes.writeUInt32BE(Math.log2(cluster_bytes), 20);
  bytes.writeBigUInt64BE(BigInt(map.clusters * cluster_bytes), 24);
  bytes.writeUInt32BE(clustersFor(map.clusters), 36);
  bytes.writeBigUInt64BE(BigInt(layout.l1 * cluster_bytes), 40);
  bytes.writeBigUInt64BE(BigInt(cluster_bytes), 48);
  bytes.writeUInt32BE(layout.refcount_blocks - 1, 56);
  // Refcounts have 2^4 bits.
  bytes.writeUInt32BE(4, 96);
  bytes.writeUInt32BE(header_bytes, 100);
  if (backing === null) return bytes;
  bytes.writeUInt32BE(backing_format_extension, header_bytes);
  bytes.writeUInt32BE(bytes.write('qcow2', header_bytes + 8), header_bytes + 4);
  bytes.writeBigUInt64BE(BigInt(backing_name_offset), 8);
  bytes.writeUInt32BE(bytes.write(backing, backing_name_offset), 16);
  return bytes;
}

/** Yields all of the file's contents before the data, in order. */
export function* metadata(map: ClusterMap, layout: Layout, backing: string | null): Generator<Buffer> {
  const { refcount_blocks, l1, l2, end, tables } = layout;
  yield header(map, layout, backing);
  const refcount_table = Buffer.alloc((refcount_blocks - 1) * cluster_bytes);
  for (let block = refcount_blocks; block < l1; block++)
    refcount_table.writeBigUInt64BE(BigInt(block * cluster_bytes), (block - refcount_blocks) * 8);
  yield refcount_table;
  for (let block = 0; block < l1 - refcount_blocks; block++) {
    const used = Math.max(0, Math.min(refcounts_per_block, end - block * refcounts_per_block));
    yield Buffer.alloc(cluster_bytes).fill(Buffer.of(0, 1), 0, used * 2);
  }
  const l1_table = Buffer.alloc((l2 - l1) * cluster_bytes);
  for (const [at, index] of tables.entries()) l1_table.writeBigUInt64BE(entryFor(l2 + at), index * 8);
  yield l1_table;
  let next = layout.data;
  for (const index of tables) {
    const table = Buffer.alloc(cluster_bytes);
    for (let at = 0; at < entries_per_table; at++) {
      const state = map.get(index * entries_per_table + at);
      if (state === cluster_states.data) table.writeBigUInt64BE(entryFor(next++), at * 8);
      else if (state === cluster_states.zero) table.writeBigUInt64BE(zero_flag, at * 8);
    }
    yield table;
  }
}

/**
 * Reads all of the file's contents before the data, and returns the unverified cluster map that they
 * describe. The caller must check that {@link metadata} produces the same bytes for that map. That proves
 * that the file refers to no other file, and that qemu-img would read the same data.
 */
export async function readClusterMap(size_bytes: number, next: () => Promise<Buffer>): Promise<ClusterMap> {
  const map = new ClusterMap(size_bytes);
  const first = await next();
  if (first.readUInt32BE(0) !== magic) throw new Error('it is not a qcow2 file');
  if (first.readBigUInt64BE(24) !== BigInt(size_bytes))
    throw new Error(`it is not an image of a disk with ${size_bytes} bytes`);
  const l1 = Number(first.readBigUInt64BE(40)) / cluster_bytes;
  for (let cluster = 1; cluster < l1; cluster++) await next();
  const tables: number[] = [];
  for (let base = 0; base < clustersFor(map.clusters); base += entries_per_table) {
    const part = await next();
    for (let at = 0; at < Math.min(entries_per_table, clustersFor(map.clusters) - base); at++)
      if (part.readBigUInt64BE(at * 8) !== 0n) tables.push(base + at);
  }
  for (const index of tables) {
    const table = await next();
    const base = index * entries_per_table;
    for (let at = 0; at < Math.min(entries_per_table, map.clusters - base); at++) {
      const entry = table.readBigUInt64BE(at * 8);
      if (entry !== 0n) map.set(base + at, entry === zero_flag ? cluster_states.zero : cluster_states.data);
    }
  }
  return map;
}
