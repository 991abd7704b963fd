/**
 * Compiles the parts that are written in C: the disk gate's fast path, against the headers of the Node that
 * Skein runs on, and the library that QEMU preloads. Skein also works without them.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { putWhole } from './put-whole.mjs';

const sources = 'src/gate/native';
const quota_source = 'src/drivers/hypervisor/kvm/quotas/quota-errors.c';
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

function compile(root, output, inputs) {
  return spawnSync('cc', [...flags, '-o', output, ...inputs], {
    cwd: root,
    encoding: 'utf8',
    timeout: 120_000,
  });
}

export function compileNative(root, output, more = []) {
  const names = readdirSync(join(root, sources)).filter((name) => name.endsWith('.c'));
  const files = names.sort().map((name) => join(sources, name));
  return compile(root, output, [`-Inode_modules/node-linux-${process.arch}/include/node`, ...files, ...more]);
}

/** @param loss Says what does not work if the file cannot be compiled. */
function buildPart(root, name, loss, compileTo) {
  const target = join(root, 'dist', name);
  const work = mkdtempSync(join(tmpdir(), 'skein-native-'));
  try {
    const output = join(work, name);
    const { status, stderr, error } = compileTo(output);
    if (stderr) console.error(stderr);
    if (status === 0) return putWhole(target, readFileSync(output));
    // A file from older sources might not fit the new programs.
    rmSync(target, { force: true });
    console.error(
      `build: ${loss} (${error?.message ?? 'see above'})\nTry: apt install gcc libc6-dev && npm run build`,
    );
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

export function buildNative(root) {
  const slower = 'mirrored disks will be slower, because their fast path was not compiled';
  buildPart(root, 'fast-path.node', slower, (output) => compileNative(root, output));
  const errors = 'guests will get write errors at a quota, because a library for QEMU was not compiled';
  buildPart(root, 'quota-errors.so', errors, (output) => compile(root, output, [quota_source, '-ldl']));
}
