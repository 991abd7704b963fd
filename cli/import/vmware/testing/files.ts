/** Generates the files of VMware guests, including the formats that qemu-img cannot write. */

import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { deflateSync } from 'node:zlib';

export type Files = Readonly<Record<string, string | Buffer>>;
export const sectors = 2_048;

export function writeFiles(root: string, files: Files): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), content, { mode: 0o755 });
  }
}

export function directoryWith(t: TestContext, files: Files): string {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'skein-vmware-')));
  t.after(() => rmSync(root, { recursive: true }));
  writeFiles(root, files);
  return root;
}

export function descriptor(extent: string, cid = 'a', parent?: readonly [name: string, cid: string]): string {
  const link = parent ? `${parent[1]}\nparentFileNameHint="${parent[0]}"` : 'ffffffff';
  return `# Disk DescriptorFile\nversion=1\nCID=${cid}\nparentCID=${link}\ncreateType="vmfs"\n\nRW ${sectors} ${extent}\n`;
}

export function vmxText(settings: Readonly<Record<string, string | number>>): string {
  return Object.entries({ 'virtualHW.version': 19, memSize: 128, ...settings })
    .map(([key, value]) => `${key} = "${value}"\n`)
    .join('');
}

/** A vmfsSparse delta in which one sector is filled with a byte. */
export function vmfsSparse(sector: number, fill: number): Buffer {
  const [directory, table, grain] = [4, 5, 37];
  const file = Buffer.alloc((grain + 1) * 512).fill(fill, grain * 512);
  file.write('COWD');
  for (const [at, value] of [1, 3, sectors, 1, directory, 1, grain + 1].entries())
    file.writeUInt32LE(value, 4 + at * 4);
  file.writeUInt32LE(table, directory * 512);
  file.writeUInt32LE(grain, table * 512 + sector * 4);
  return file;
}

/** A seSparse delta in which one block of 4 KiB is filled with a byte, and the next is marked as zeros. */
export function seSparse(block: number, fill: number): Buffer {
  const [directory, table, grain] = [2, 3, 67];
  const file = Buffer.alloc((grain + 8) * 512).fill(fill, grain * 512);
  const put = (at: number, ...values: (number | bigint)[]): void => {
    for (const [index, value] of values.entries()) file.writeBigUInt64LE(BigInt(value), at + index * 8);
  };
  put(0, 0xcafebabe, 0x200000001, sectors, 8, 64);
  put(80, 1, 1, 0, 0, 0, 0, directory, 1, table, 64, 0, 0, 0, 0, grain, 8);
  put(512, 0xcafecafe);
  put(directory * 512, 1n << 60n);
  put(table * 512 + block * 8, 3n << 60n, 2n << 60n);
  return file;
}

/** A stream-optimized image with a footer, as VMware writes it. Its first 64 KiB are filled with a byte. */
export function streamWithFooter(fill: number): Buffer {
  const [grain, table, directory, footer] = [8, 10, 15, 17];
  const file = Buffer.alloc((footer + 2) * 512);
  file.write('KDMV');
  const fields = {
    4: 3,
    8: 0x30001,
    12: sectors,
    20: 128,
    28: 1,
    36: 1,
    44: 512,
    56: directory,
    64: grain,
    77: 1,
  };
  for (const [at, value] of Object.entries(fields)) file.writeUInt32LE(value, Number(at));
  file.copy(file, footer * 512, 0, 512);
  file.fill(0xff, 56, 64).write(descriptor('SPARSE "old name.vmdk"'), 512);
  file.writeUInt32LE(deflateSync(Buffer.alloc(65_536, fill)).copy(file, grain * 512 + 12), grain * 512 + 8);
  file.writeUInt32LE(grain, table * 512);
  file.writeUInt32LE(table, directory * 512);
  file.writeUInt32LE(3, (footer - 1) * 512 + 12);
  return file;
}
