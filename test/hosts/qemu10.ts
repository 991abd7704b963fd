/**
 * Debian 13's QEMU 10 for tests, unpacked into the test cache. Nothing is installed: apt runs with a private
 * state, and small shell scripts start the programs with Debian 13's own loader and libraries.
 */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { debianMirror, openSuites } from './support/debian-suite.ts';

const programs = ['qemu-system-x86_64', 'qemu-storage-daemon', 'qemu-img', 'qemu-nbd'];
/** A sandboxed guest can run only programs in the system's directories. */
const target = '/opt/skein-test-cache/qemu10';

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', timeout: 240_000, stdio: ['ignore', 'pipe', 'pipe'] });

function unpack(mirror: string, work: string): void {
  const apt = join(work, 'apt');
  const packages = ['qemu-system-x86', 'qemu-utils'];
  openSuites(apt, mirror, 'trixie')(
    'install',
    '--yes',
    '--download-only',
    '--no-install-recommends',
    ...packages,
  );
  for (const name of readdirSync(join(apt, 'archives')).filter((each) => each.endsWith('.deb')))
    run('dpkg-deb', '--extract', join(apt, 'archives', name), join(work, 'root'));
  rmSync(apt, { recursive: true });
}

function wrapper(root: string, program: string): string {
  const lib = `${root}/usr/lib/x86_64-linux-gnu`;
  const firmware = ['share/qemu', 'share/seabios', 'lib/ipxe/qemu'].map((path) => `-L '${root}/usr/${path}'`);
  return [
    '#!/bin/sh',
    `export QEMU_MODULE_DIR='${lib}/qemu'`,
    `exec '${root}/loader/${program}' --library-path '${lib}' '${root}/usr/bin/${program}' \\`,
    `  ${program.startsWith('qemu-system') ? firmware.join(' ') : ''} "$@"`,
    '',
  ].join('\n');
}

/**
 * Returns a directory that holds QEMU 10's programs under their usual names. The first call downloads them.
 */
export function qemu10Programs(mirror: string): string {
  if (existsSync(target)) return join(target, 'bin');
  mkdirSync(dirname(target), { recursive: true });
  const work = mkdtempSync(`${target}-`);
  try {
    unpack(mirror, work);
    mkdirSync(join(work, 'bin'));
    mkdirSync(join(work, 'root/loader'));
    for (const program of programs) {
      // The loader runs under the program's name, because tests find processes by it.
      symlinkSync('../usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2', join(work, 'root/loader', program));
      writeFileSync(join(work, 'bin', program), wrapper(join(target, 'root'), program), { mode: 0o755 });
    }
    chmodSync(work, 0o755);
    renameSync(work, target);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  return join(target, 'bin');
}

/** Makes this process and its labs use QEMU 10. Returns the reason to skip a test, or false. */
export function useQemu10(): string | false {
  if (process.getuid?.() !== 0) return 'needs root';
  const mirror = debianMirror();
  if (mirror === undefined) return 'needs a Debian mirror in the configuration of apt';
  const directory = qemu10Programs(mirror);
  if (!usesQemu10()) process.env.PATH = [directory, process.env.PATH].join(delimiter);
  return false;
}

const usesQemu10 = (): boolean => (process.env.PATH ?? '').split(delimiter).includes(join(target, 'bin'));

/**
 * Returns the prefix for the PATH of a host with its own kernel, so that it uses the same QEMU as this
 * process.
 */
export const qemuPathPrefix = (): string => (usesQemu10() ? `${target}/bin:` : '');

/** Applies the environment variable SKEIN_TEST_QEMU. Throws if the chosen QEMU is not available. */
export function useChosenQemu(): void {
  const chosen = process.env.SKEIN_TEST_QEMU ?? '';
  if (chosen === '' || usesQemu10()) return;
  const problem = chosen === '10' ? useQemu10() : 'expected 10, or no value for the QEMU of this machine';
  if (problem) throw new Error(`SKEIN_TEST_QEMU=${chosen}: ${problem}`);
}

/** A directory for scripts that stand in for QEMU, which a sandboxed guest can reach. */
export function programDirectory(t: { after(clean: () => Promise<void>): void }): string {
  const dir = mkdtempSync('/opt/qemu-versions-');
  t.after(async () => rmSync(dir, { recursive: true }));
  chmodSync(dir, 0o755);
  return dir;
}
