/**
 * A record guest (test/long/record-guest.ts) that repeats each write on a second disk. It also writes its
 * cycle counter into random data at that disk's end, so that transfers take time and two runs of it never
 * have the same data.
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { type Lab, rowOf } from '../../../cluster/support.ts';
import { record, recordGuest, recordOffset, sector_bytes } from '../../../long/record-guest.ts';
import { skein } from '../../support/record-backups.ts';

/** The offset of the random data. An hour and a half of records fits before it. */
const noise_offset = 56 << 20;
const noise_bytes = 2 << 20;

const one_disk = '8a16d47cbed57ccd13c3';
const patch_offset = 0x100;
const both_disks = [
  '500f3166a30090', // push ax; rdtsc; mov [0x9000],eax
  'a1007e251f00c1e0070d00c0a3887d', // mov ax,[n]; and ax,31; shl ax,7; or ax,0xc000; mov [noise+8],ax
  'b80043b281be807dcd1358', // mov ax,0x4300; mov dl,0x81; mov si,noise; int 0x13; pop ax
  '50b280bed57ccd13587204', // push ax; mov dl,0x80; mov si,dap; int 0x13; pop ax; jc .r
  'b281cd13c3', // mov dl,0x81; int 0x13; .r: ret
];

function bootSector(): Buffer {
  const sector = recordGuest();
  const at = sector.indexOf(one_disk, 0, 'hex');
  sector.writeUInt16LE(patch_offset - at - 3, sector.writeUInt8(0xe9, at));
  sector.write(both_disks.join(''), patch_offset, 'hex');
  // The BIOS disk address packet `noise`, which writes one sector from address 0x9000 to the offset 56 MiB.
  sector.write('100001000090000000c001', 0x180, 'hex');
  return sector;
}

export async function diskPaths(lab: Lab, name: string): Promise<readonly string[]> {
  return (await rowOf(lab, 'n1', 'instance', name))['disk.paths'] as string[];
}

export async function disksOf(lab: Lab, name: string): Promise<Buffer[]> {
  return Promise.all((await diskPaths(lab, name)).map((path) => readFile(path)));
}

export async function writeAt(path: string, bytes: Buffer, offset: number): Promise<void> {
  const file = await open(path, 'r+');
  await file.writev([bytes], offset).finally(() => file.close());
}

/**
 * @param place The options that choose the disk template and the nodes.
 * @param unused The data of a third disk, which the guest does not touch.
 */
export async function addTwoDiskGuest(lab: Lab, name: string, place: string, unused?: Buffer): Promise<void> {
  const settings = '--disk 0:size=58 --disk 1:size=58 -B memory=16m -H kvm:disk_cache=writethrough';
  const more = unused ? ` --disk 2:size=${unused.length >> 20}` : '';
  await skein(lab, `instance add ${place} ${settings}${more} --no-nics --no-install --no-start ${name}`);
  const [first, second, third] = await diskPaths(lab, name);
  await writeAt(first!, bootSector(), 0);
  await writeAt(second!, randomBytes(noise_bytes), noise_offset);
  if (unused) await writeAt(third!, unused, 0);
  await skein(lab, `instance startup ${name}`);
}

function lastRecord(disk: Buffer): number {
  let last = 0;
  while (disk.subarray(recordOffset(last + 1), recordOffset(last + 2)).equals(record(last + 1))) last++;
  const beyond = disk.subarray(recordOffset(last + 1), noise_offset);
  assert.ok(beyond.equals(Buffer.alloc(beyond.length)), `the sequence is broken after record ${last}`);
  return last;
}

/**
 * Asserts that both disks have an unbroken sequence of records and are from the same instant. Returns the
 * last complete record.
 */
export function assertOneInstant(disks: readonly Buffer[]): number {
  assert.equal(disks.length, 2);
  // The marks are listed in the order in which the guest writes them.
  const marks = [...disks.map(lastRecord), ...disks.map((disk) => disk.readUInt32LE(sector_bytes))];
  const is_in_order = marks.every((mark, at) => at === 0 || mark <= marks[at - 1]!);
  assert.ok(is_in_order && marks[0]! - marks[3]! <= 1, `the disks are from different instants: ${marks}`);
  return marks[3]!;
}
