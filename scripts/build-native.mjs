/**
 * Compiles the disk gate's fast path against the headers of the Node that Skein runs on. Skein also works
 * without it.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { putWhole } from './put-whole.mjs';

const sources = 'src/gate/native';
const flags = [
  '-std=gnu11',
  '-D_GNU_SOURCE',
  '-O2',
  '-Wall',
  '-shared',
  '-fPIC',
  '-pthread',
  '-fvisibility=hidden',
  '-U_FORTIFY_SOURCE',
  '-D_FORTIFY_SOURCE=2',
  '-fstack-protector-strong',
  '-s',
  // A missing symbol must fail the loading of the module, and not kill the gate later.
  '-Wl,-z,relro,-z,now',
];

export function compileNative(root, output, more = []) {
  const names = readdirSync(join(root, sources)).filter((name) => name.endsWith('.c'));
  const files = names.sort().map((name) => join(sources, name));
  const headers = `-Inode_modules/node-linux-${process.arch}/include/node`;
  const options = { cwd: root, encoding: 'utf8', timeout: 120_000 };
  return spawnSync('cc', [...flags, headers, '-o', output, ...files, ...more], options);
}

export function buildNative(root) {
  const target = join(root, 'dist/fast-path.node');
  const work = mkdtempSync(join(tmpdir(), 'skein-native-'));
  try {
    const output = join(work, 'fast-path.node');
    const { status, stderr, error } = compileNative(root, output);
    if (stderr) console.error(stderr);
    if (status === 0) return putWhole(target, readFileSync(output));
    // A module from older sources might not fit the new gate.
    rmSync(target, { force: true });
    console.error(
      `build: mirrored disks will be slower, because their fast path was not compiled (${error?.message ?? 'see above'})\nTry: apt install gcc libc6-dev && npm run build`,
    );
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
