/** Installs what the rows of test/plan.ts need. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { qemu10Programs } from '../../test/hosts/qemu10.ts';
import { debianMirror } from '../../test/hosts/support/debian-suite.ts';
import { type CondaProgram, type Need, type NeedName, needs } from '../../test/plan.ts';
import { installPackages, notInstalled } from '../packages.ts';

function isInPath(program: string): boolean {
  return spawnSync(program, ['--version'], { timeout: 60_000 }).error === undefined;
}

/** The tests find the program through a variable such as `SKEIN_TEST_MINIO`. */
function installFromConda({ program, spec }: CondaProgram): void {
  const variable = `SKEIN_TEST_${program.toUpperCase()}`;
  if (process.env[variable] || isInPath(program)) return;
  const prefix = join(process.env.SKEIN_TEST_CACHE || join(tmpdir(), 'skein-test-cache'), program);
  const path = join(prefix, 'bin', program);
  if (!existsSync(path)) {
    if (!isInPath('micromamba'))
      throw new Error(`The tests need ${program}. Install micromamba, or name the program in ${variable}.`);
    const args = ['create', '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge', spec];
    execFileSync('micromamba', args, { timeout: 600_000 });
  }
  process.env[variable] = path;
}

/** Unpacks QEMU 10 in advance, so that two concurrent tests do not both fill the cache. */
function unpackQemu10(): void {
  const mirror = debianMirror();
  if (mirror === undefined)
    throw new Error('QEMU 10 needs a Debian mirror, but apt knows none. Run apt-get update.');
  qemu10Programs(mirror);
}

/** Debian would start an SSH server on all addresses. The tests start their own, on the loopback address. */
function keepSshServiceOff(): void {
  const path = '/etc/ssh/sshd_not_to_be_run';
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, "Skein's tests installed openssh-server. Remove this file to use its service.\n");
  console.error(`Installing openssh-server. Its service stays off while ${path} exists.`);
}

/** Without root, the tests that lack a package fail and name it. */
export function installBasics(): void {
  if (process.getuid?.() !== 0) return;
  execFileSync(join(import.meta.dirname, 'install-basics.sh'), { stdio: 'inherit', timeout: 1_800_000 });
}

/** @throws Error if something cannot be installed. */
export function installNeeds(names: readonly NeedName[]): void {
  const missing = notInstalled(names.flatMap((name) => needs[name].packages));
  if (missing.includes('openssh-server')) keepSshServiceOff();
  if (missing.length > 0) installPackages(missing);
  for (const { conda } of names.map((name): Need => needs[name])) if (conda) installFromConda(conda);
  if (names.includes('qemu10')) unpackQemu10();
}
