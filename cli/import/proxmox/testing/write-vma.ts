/** Writes VMA archives for tests. It shares no code with the reader. */

import { createHash } from 'node:crypto';

const uuid = Buffer.alloc(16, 7);

/** Renews the MD5 sum of a header, or of the header of an extent. */
export function sealed(part: Buffer): Buffer {
  const [at, length] = part.toString('latin1', 0, 4) === 'VMAE' ? [24, 512] : [32, part.length];
  createHash('md5')
    .update(part.fill(0, at, at + 16).subarray(0, length))
    .digest()
    .copy(part, at);
  return part;
}

function header(files: Record<string, string>, disks: Record<string, Buffer>): Buffer {
  const bytes = Buffer.alloc(16_384);
  let next = 1;
  const addBlob = (pointer_at: number, text: string): void => {
    const length = bytes.write(text, 12_290 + next);
    bytes.writeUInt16LE(length, 12_288 + next);
    bytes.writeUInt32BE(next, pointer_at);
    next += length + 2;
  };
  bytes.write('VMA\0\0\0\0\x01');
  uuid.copy(bytes, 8);
  bytes.writeUInt32BE(Date.UTC(2026, 4, 17, 2, 30) / 1_000, 28);
  for (const [at, value] of [12_288, 4_096, bytes.length].entries()) bytes.writeUInt32BE(value, 48 + 4 * at);
  for (const [at, [name, text]] of Object.entries(files).entries()) {
    addBlob(2_044 + 4 * at, `${name}\0`);
    addBlob(3_068 + 4 * at, text);
  }
  for (const [at, [name, data]] of Object.entries(disks).entries()) {
    addBlob(4_128 + 32 * at, `${name}\0`);
    bytes.writeBigUInt64BE(BigInt(data.length), 4_136 + 32 * at);
  }
  return sealed(bytes);
}

function extent(clusters: readonly { id: number; number: number; data: Buffer }[]): Buffer {
  const head = Buffer.concat([Buffer.from('VMAE\0\0\0\0'), uuid], 512);
  const blocks: Buffer[] = [];
  for (const [slot, { id, number, data }] of clusters.entries()) {
    let info = (BigInt(id) << 32n) | BigInt(number);
    for (let bit = 0; bit < 16; bit++) {
      const block = Buffer.concat([data.subarray((number * 16 + bit) * 4_096)], 4_096);
      if (block.equals(Buffer.alloc(4_096))) continue;
      info |= 1n << BigInt(48 + bit);
      blocks.push(block);
    }
    head.writeBigUInt64BE(info, 40 + 8 * slot);
  }
  head.writeUInt16BE(blocks.length, 6);
  return sealed(Buffer.concat([head, ...blocks]));
}

/**
 * Returns the header and the extents.
 * @param random Shuffles the clusters, as the writes of a running guest do.
 */
export function vmaParts(
  files: Record<string, string>,
  disks: Record<string, Buffer>,
  random: () => number = () => 0,
): Buffer[] {
  const clusters = Object.values(disks)
    .flatMap((data, at) =>
      Array.from({ length: Math.ceil(data.length / 65_536) }, (_, number) => ({
        id: at + 1,
        number,
        data,
        rank: random(),
      })),
    )
    .sort((a, b) => a.rank - b.rank);
  const parts = [header(files, disks)];
  while (clusters.length > 0) parts.push(extent(clusters.splice(0, 59)));
  return parts;
}
