/** Installs what the rows of test/plan.ts need. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { debianMirror, qemu10Programs } from '../../test/hosts/qemu10.ts';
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

/** @throws Error if something cannot be installed. */
export function installNeeds(names: readonly NeedName[]): void {
  const missing = notInstalled(names.flatMap((name) => needs[name].packages));
  if (missing.length > 0) installPackages(missing);
  for (const { conda } of names.map((name): Need => needs[name])) if (conda) installFromConda(conda);
  if (names.includes('qemu10')) unpackQemu10();
}
