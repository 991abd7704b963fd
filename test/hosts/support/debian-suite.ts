/** Runs apt for any Debian suite in a directory of its own, as on a host that has no packages. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';

const run = (args: readonly string[], cwd?: string): string =>
  execFileSync('apt-get', args, {
    cwd,
    encoding: 'utf8',
    timeout: 240_000,
    stdio: ['ignore', 'pipe', 'pipe'],
  });

/** The Debian mirror in apt's configuration, or undefined if this machine has none. */
export function debianMirror(): string | undefined {
  if (!existsSync(keyring) || !existsSync('/usr/bin/apt-get')) return undefined;
  return run(['indextargets', '--format', '$(REPO_URI)', 'Label: Debian']).split('\n')[0] || undefined;
}

/** Runs `apt-get` with these arguments, and returns its output. */
export type Apt = (...args: readonly string[]) => string;

/**
 * Fetches the package lists of the suites into `dir`. `apt-get download` writes to that directory, and
 * `--download-only` to its folder `archives`.
 */
export function openSuites(dir: string, mirror: string, ...suites: readonly string[]): Apt {
  for (const name of ['lists/partial', 'archives/partial', 'empty'])
    mkdirSync(join(dir, name), { recursive: true });
  writeFileSync(join(dir, 'status'), '');
  const sources = suites.map((suite) => `deb [signed-by=${keyring}] ${mirror} ${suite} main\n`);
  writeFileSync(join(dir, 'sources.list'), sources.join(''));
  const options = [
    `Dir::State=${dir}`,
    `Dir::State::status=${dir}/status`,
    `Dir::Cache=${dir}`,
    `Dir::Etc::sourcelist=${dir}/sources.list`,
    `Dir::Etc::sourceparts=${dir}/empty`,
    'Acquire::Languages=none',
  ].flatMap((option) => ['-o', option]);
  run([...options, '--error-on=any', 'update']);
  return (...args) => run([...options, ...args], dir);
}
