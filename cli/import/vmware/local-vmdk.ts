/** Lets QEMU read local copies of VMDK extents without any descriptor of the source. It does no I/O. */

import assert from 'node:assert/strict';
import { ImportError, type VmdkExtent } from '../types.ts';
import { clone_hint, isFlat, sector_bytes } from './vmdk-text.ts';

/**
 * Returns the descriptor of one layer. It names no parent, so the caller gives QEMU the `backing` option.
 * Extend its file to {@link descriptorSize}.
 * @param names The local file of each extent, absolute or relative to the descriptor.
 */
export function vmdkDescriptor(extents: readonly VmdkExtent[], names: readonly string[]): string {
  assert.equal(names.length, extents.length);
  const lines = extents.map((extent, index) => {
    const name = names[index]!;
    // QEMU cuts long names, and looks for the key of the parent anywhere in the text.
    if (/^$|["\p{Cc}]|parentFileNameHint/u.test(name) || Buffer.byteLength(name) > 511)
      throw new ImportError(
        `QEMU cannot read a VMDK extent at ${JSON.stringify(name)}`,
        'another --temp-dir',
      );
    return `RW ${extent.sectors} ${extent.type} "${name}"${extent.type === 'FLAT' ? ` ${extent.offset_sectors}` : ''}`;
  });
  // QEMU compares parentCID with the CID of the layer below, so all layers have one value for both.
  const header = [
    '# Disk DescriptorFile',
    'version=1',
    'CID=ffffffff',
    'parentCID=ffffffff',
    'createType="vmfs"',
  ];
  return [...header, ...lines, ''].join('\n');
}

/**
 * Returns the size in bytes to which the descriptor's file must be extended with a hole. QEMU computes the
 * position of a stream-optimized extent's footer from the size of the descriptor instead of the extent.
 */
export function descriptorSize(extents: readonly VmdkExtent[], descriptor: string): number {
  const may_have_footer = extents.length === 1 && extents[0]!.type === 'SPARSE';
  return Math.max(Buffer.byteLength(descriptor), may_have_footer ? extents[0]!.file.size_bytes : 0);
}

/** Returns the capacity, and the least size of a complete file, both in sectors. */
function sparseHeader(type: VmdkExtent['type'], head: Buffer): { capacity: number; used: number } | null {
  if (head.length < sector_bytes) return null;
  const long = (at: number): number => Number(head.readBigUInt64LE(at));
  if (type === 'SESPARSE') return long(0) === 0xcafebabe ? { capacity: long(16), used: long(192) } : null;
  const magic = head.toString('latin1', 0, 4);
  if (magic === 'COWD') return { capacity: head.readUInt32LE(12), used: head.readUInt32LE(28) };
  return magic === 'KDMV' ? { capacity: long(12), used: long(64) } : null;
}

/**
 * @param head The start of the local copy.
 * @throws ImportError if QEMU would follow the extent to another file, or read it with another size
 */
export function checkExtent(extent: VmdkExtent, head: Buffer): void {
  // QEMU never interprets the content of a flat extent.
  if (isFlat(extent)) return;
  const { type, sectors, file } = extent;
  const header = sparseHeader(type, head);
  if (header === null) throw new ImportError(`${file.path} is not a VMDK extent of the type ${type}`);
  // With a capacity of 0, QEMU opens the files that an embedded descriptor names.
  if (header.capacity === 0 || header.capacity !== sectors)
    throw new ImportError(
      `${file.path} has a capacity of ${header.capacity} sectors, but its descriptor says ${sectors}`,
      clone_hint,
    );
  if (header.used * sector_bytes > file.size_bytes) throw new ImportError(`${file.path} is truncated`);
}
