/**
 * Finds a sparse VMDK extent that ends within a grain, which is its unit of allocation. `qemu-img check` only
 * tests where each grain begins, and QEMU would read the missing part as zeros.
 */

import { open } from 'node:fs/promises';
import { ImportError, type VmdkExtent } from '../types.ts';
import { sector_bytes } from './vmdk-text.ts';

/** Reads up to this many bytes from a sector on. */
type Read = (sector: number, length: number) => Promise<Buffer>;

const compressed_flag = 1 << 16;
const sesparse_grain_bytes = 4_096;
const entry_bytes = 4;
/** QEMU refuses larger grain tables and grain directories. */
const max_table_entries = 512;
const max_tables = 32 << 20;

async function isHostedCut(read: Read, head: Buffer, size_bytes: number): Promise<boolean> {
  // A compressed grain has its own length and checksum.
  if (head.readUInt32LE(8) & compressed_flag) return false;
  const long = (at: number): number => Number(head.readBigUInt64LE(at));
  const [capacity, grain, entries] = [long(12), long(20), head.readUInt32LE(44)];
  const tables = Math.ceil(capacity / grain / entries);
  if (entries > max_table_entries || tables > max_tables) return false;
  const directory = await read(long(56), tables * entry_bytes);
  if (directory.length < tables * entry_bytes) return true;
  for (let table = 0; table < tables; table++) {
    const place = directory.readUInt32LE(table * entry_bytes);
    if (place === 0) continue;
    const grains = await read(place, entries * entry_bytes);
    if (grains.length < entries * entry_bytes) return true;
    for (let at = 0; at < entries; at++) {
      const sector = grains.readUInt32LE(at * entry_bytes);
      const length = Math.min(grain, capacity - (table * entries + at) * grain);
      // The entries 0 and 1 stand for grains without data.
      if (sector > 1 && (sector + length) * sector_bytes > size_bytes) return true;
    }
  }
  return false;
}

/** @param path The local copy of an extent that has passed `checkExtent`. */
export async function checkLastGrain({ type, file }: VmdkExtent, path: string): Promise<void> {
  if (type !== 'SPARSE' && type !== 'SESPARSE') return;
  await using copy = await open(path);
  const read: Read = async (sector, length) => {
    const position = Math.min(sector * sector_bytes, file.size_bytes);
    const { buffer, bytesRead } = await copy.read(Buffer.alloc(length), 0, length, position);
    return buffer.subarray(0, bytesRead);
  };
  const head = await read(0, sector_bytes);
  // In the format SESPARSE, nothing but whole grains follows the first one.
  const is_cut =
    type === 'SESPARSE'
      ? (file.size_bytes - Number(head.readBigUInt64LE(192)) * sector_bytes) % sesparse_grain_bytes !== 0
      : head.toString('latin1', 0, 4) === 'KDMV' && (await isHostedCut(read, head, file.size_bytes));
  if (is_cut) throw new ImportError(`${file.path} is truncated`);
}
