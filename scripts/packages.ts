/**
 * Finds the Debian packages that this host lacks, and installs them. scripts/debian-packages.txt says why
 * each is needed.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';

export interface Package {
  readonly name: string;
  readonly why: string;
}

export function neededPackages(list = new URL('./debian-packages.txt', import.meta.url)): readonly Package[] {
  return readFileSync(list, 'utf8')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => ({ name: line.split(/\s+/)[0]!, why: line.replace(/^\S+\s+/, '') }));
}

export function notInstalled(names: readonly string[]): readonly string[] {
  if (!existsSync('/usr/bin/dpkg-query')) return [];
  // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query's own notation
  const format = '-f=${Package} ${Status}\n';
  const { stdout } = spawnSync('dpkg-query', ['-W', format, ...names], { encoding: 'utf8' });
  const lines = stdout.split('\n');
  return names.filter((name) => !lines.includes(`${name} install ok installed`));
}

export function missingPackages(): readonly Package[] {
  const needed = neededPackages();
  const missing = notInstalled(needed.map(({ name }) => name));
  return needed.filter(({ name }) => missing.includes(name));
}

/** @throws Error with the last lines of apt-get's output if it fails */
export function installPackages(names: readonly string[]): void {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  for (const args of [
    ['update', '-q'],
    ['install', '-y', '-q', '--no-install-recommends', ...names],
  ]) {
    const { status, stderr, stdout } = spawnSync('apt-get', args, {
      env,
      encoding: 'utf8',
      maxBuffer: 64 << 20,
      timeout: 1_800_000,
    });
    if (status !== 0)
      throw new Error(`apt-get ${args[0]} failed:\n${(stderr || stdout).split('\n').slice(-12).join('\n')}`);
  }
}
