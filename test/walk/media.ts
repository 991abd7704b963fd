/**
 * The images and the OS definition from which the walk installs instances. Each has the guest's boot sector
 * and its own data, so that they cannot be confused.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sector_bytes } from './guest.ts';

export const os_name = 'walk';
export const image_names = ['raw', 'qcow2', 'iso'] as const;
export type ImageName = (typeof image_names)[number];

/**
 * Generates the data of one medium. Every third cluster is empty, because zeros take other code paths than
 * data.
 */
function medium(name: string, clusters: number, boot: Buffer): Buffer {
  const cluster_bytes = 64 << 10;
  const data = createHash('shake128', { outputLength: clusters * cluster_bytes })
    .update(name)
    .digest();
  for (let at = 1; at < clusters; at += 3) data.fill(0, at * cluster_bytes, (at + 1) * cluster_bytes);
  data.fill(0, 0, 2 * sector_bytes).set(boot);
  return data;
}

/** The data that each medium writes to the start of the first disk. */
export type Installs = Readonly<Record<ImageName | 'os', Buffer>>;

export function installsWith(boot: Buffer): Installs {
  return {
    raw: medium('raw', 16, boot),
    qcow2: medium('qcow2', 12, boot),
    iso: boot,
    os: medium('os', 6, boot),
  };
}

/** Writes each image under its name, and the OS definition into the directory `os`. */
export function writeMedia(dir: string, installs: Installs): void {
  const run = (program: string, line: string): unknown =>
    execFileSync(program, line.split(' '), { cwd: dir, timeout: 60_000 });
  const definition = join(dir, 'os', os_name);
  mkdirSync(definition, { recursive: true });
  writeFileSync(join(dir, 'raw'), installs.raw);
  writeFileSync(join(dir, 'qcow2.raw'), installs.qcow2);
  run('qemu-img', 'convert -f raw -O qcow2 qcow2.raw qcow2');
  writeFileSync(join(dir, 'boot'), Buffer.concat([installs.iso], 4 * sector_bytes));
  run('genisoimage', '-quiet -o iso -no-emul-boot -boot-load-size 4 -b boot boot');

  const create = 'dd if=data of="$DISK_0_PATH" bs=64k conv=notrunc,fsync status=none';
  const scripts = { create, rename: '', verify: '', export: 'exit 1', import: 'exit 1' };
  for (const [name, line] of Object.entries(scripts))
    writeFileSync(join(definition, name), `#!/bin/sh -e\n${line}\n`, { mode: 0o755 });
  const files = { data: installs.os, ganeti_api_version: '20\n', 'parameters.list': '' };
  for (const [name, data] of Object.entries(files)) writeFileSync(join(definition, name), data);
}
