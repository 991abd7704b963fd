/** Debian's `virt-fw-vars` and its signed shim, unpacked into a directory without being installed. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openSuites } from './debian-suite.ts';

/** The program's other dependencies come with the host, because they are built for its Python. */
const packages = {
  trixie: ['python3-virt-firmware', 'python3-importlib-resources', 'python3-pefile', 'shim-signed'],
  'bookworm-backports': ['python3-virt-firmware'],
} as const;

/** Returns the directory that has the files of the suite's packages. */
export function unpackSuite(dir: string, mirror: string, suite: keyof typeof packages): string {
  const work = join(dir, suite);
  openSuites(work, mirror, suite)('download', ...packages[suite]);
  for (const name of readdirSync(work).filter((each) => each.endsWith('.deb')))
    execFileSync('dpkg-deb', ['--extract', name, 'root'], { cwd: work, timeout: 60_000 });
  return join(work, 'root');
}

/** Returns a shell script that runs the unpacked `virt-fw-vars`. */
export const launcherOf = (root: string): string =>
  `#!/bin/sh\nPYTHONPATH='${root}/usr/lib/python3/dist-packages' exec '${root}/usr/bin/virt-fw-vars' "$@"\n`;

/** Removes the other signatures. They follow the program, and are not part of what is signed. */
function signedOnlyBy(shim: Buffer, authority: string): Buffer {
  const table_entry = shim.readUInt32LE(0x3c) + 168;
  const start = shim.readUInt32LE(table_entry);
  for (let at = start; at < shim.length;) {
    const signature = shim.subarray(at, at + Math.ceil(shim.readUInt32LE(at) / 8) * 8);
    at += signature.length;
    if (!signature.includes(authority)) continue;
    const loader = Buffer.concat([shim.subarray(0, start), signature]);
    loader.writeUInt32LE(signature.length, table_entry + 4);
    return loader;
  }
  return assert.fail(`Debian's shim has no signature of ${authority}`);
}

/** The value of `uefi_loaders` with which the firmware tries the newer signature first. */
export const signed_loaders = '/2023.efi:/2011.efi';

/** Writes a FAT image with two copies of the shim, each with the signature of one year. */
export function writeSignedImage(path: string, root: string): void {
  const shim = readFileSync(join(root, 'usr/lib/shim/shimx64.efi.signed'));
  writeFileSync(path, Buffer.alloc(4 << 20));
  execFileSync('mformat', ['-i', path, '-T', '8192', '-h', '2', '-s', '32', '::']);
  for (const year of [2011, 2023]) {
    writeFileSync(`${path}.efi`, signedOnlyBy(shim, `UEFI CA ${year}`));
    execFileSync('mcopy', ['-i', path, `${path}.efi`, `::${year}.efi`]);
  }
}
