import type { Extent } from '../nbd/nbd-connection.ts';

/** Smaller blocks would make a copy sparser, but each extent costs it a call. */
const zero_block = Buffer.alloc(64 << 10);

/** Returns the parts of `bytes` that remain without its blocks of zeros. */
export function dataExtents(bytes: Buffer): readonly Extent[] {
  const extents: { offset: number; length: number }[] = [];
  for (let offset = 0; offset < bytes.length; offset += zero_block.length) {
    const length = Math.min(zero_block.length, bytes.length - offset);
    if (bytes.compare(zero_block, 0, length, offset, offset + length) === 0) continue;
    const last = extents.at(-1);
    if (last !== undefined && last.offset + last.length === offset) last.length += length;
    else extents.push({ offset, length });
  }
  return extents;
}

export function isZero(bytes: Uint8Array): boolean {
  for (let offset = 0; offset < bytes.length; offset += zero_block.length) {
    const length = Math.min(zero_block.length, bytes.length - offset);
    if (zero_block.compare(bytes, offset, offset + length, 0, length) !== 0) return false;
  }
  return true;
}
