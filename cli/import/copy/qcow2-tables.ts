/** Reads which clusters a qcow2 file on the source has. No program opens the image, which may be in use. */

import { ImportError, type SourceFile, type SourceHost } from '../types.ts';

export interface Qcow2Use {
  /** The data that the image holds once it is uncompressed. */
  readonly data_bytes: number;
  /** The offset of the last cluster that its tables refer to. */
  readonly last_offset: number;
}

const offset_mask = 0x00ff_ffff_ffff_fe00n;
const [compressed_flag, zero_flag, extended_l2_feature] = [1n << 62n, 1n, 16n];
/** QEMU opens no image with a larger first-level table. */
const max_l1_entries = 4 << 20;
const batch_bytes = 8 << 20;
const max_batch = 512;
const read_clusters =
  'file=$1 size=$2; shift 2; for at; do dd if="$file" bs="$size" skip="$at" count=1 || exit 1; done';

async function output(host: SourceHost, argv: readonly string[]): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of host.stream(argv)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** @throws ImportError if the header is invalid */
export async function qcow2Use(host: SourceHost, file: SourceFile): Promise<Qcow2Use> {
  const head = await host.head(file, 104);
  const [cluster_bits, l1_entries] = [head.readUInt32BE(20), head.readUInt32BE(36)];
  if (cluster_bits < 9 || cluster_bits > 21 || l1_entries > max_l1_entries)
    throw new ImportError(`${file.path} has a damaged header`);
  const cluster_bytes = 2 ** cluster_bits;
  const is_extended = head.readUInt32BE(4) === 3 && (head.readBigUInt64BE(72) & extended_l2_feature) !== 0n;
  const clusterAt = (offset: number): string => String(Math.floor(offset / cluster_bytes));
  const l1_offset = Number(head.readBigUInt64BE(40));
  const count = Math.ceil((l1_entries * 8) / cluster_bytes);
  const place = [`bs=${cluster_bytes}`, `skip=${clusterAt(l1_offset)}`, `count=${count}`];
  const l1 = await output(host, ['dd', `if=${file.path}`, ...place]);
  const tables = Array.from({ length: Math.min(l1_entries, l1.length >> 3) }, (_, at) =>
    Number(l1.readBigUInt64BE(at * 8) & offset_mask),
  ).filter((offset) => offset > 0);
  let [data_bytes, last_offset] = [0, tables.reduce((a, b) => Math.max(a, b), l1_offset)];
  // A compressed cluster keeps its length in the upper bits of its offset.
  const compressed_mask = (1n << BigInt(70 - cluster_bits)) - 1n;
  const batch = Math.min(max_batch, batch_bytes / cluster_bytes);
  for (let first = 0; first < tables.length; first += batch) {
    const numbers = tables.slice(first, first + batch).map(clusterAt);
    const l2 = await output(host, [
      'sh',
      '-c',
      read_clusters,
      'sh',
      file.path,
      `${cluster_bytes}`,
      ...numbers,
    ]);
    for (let at = 0; at + 8 <= l2.length; at += is_extended ? 16 : 8) {
      const entry = l2.readBigUInt64BE(at);
      const is_compressed = (entry & compressed_flag) !== 0n;
      const offset = Number(entry & (is_compressed ? compressed_mask : offset_mask));
      if (offset === 0 || (!is_compressed && entry & zero_flag)) continue;
      data_bytes += cluster_bytes;
      last_offset = Math.max(last_offset, offset);
    }
  }
  return { data_bytes, last_offset };
}
