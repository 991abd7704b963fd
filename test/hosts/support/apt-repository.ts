/**
 * Test helpers that create signing keys, build the package and its APT repository, and make a host trust that
 * repository.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { buildRelease } from '../../cluster/support-upgrade.ts';

export const checkout = join(import.meta.dirname, '../../..');

/** A home directory for gpg, so that tests never see the user's keys. */
export class Keyring {
  readonly env = { ...process.env, GNUPGHOME: mkdtempSync(join(tmpdir(), 'skein-gpg-')) };

  gpg(...args: string[]): string {
    const options = { env: this.env, encoding: 'utf8', stdio: 'pipe', timeout: 120_000 } as const;
    return execFileSync('gpg', ['--batch', '--passphrase', '', ...args], options);
  }

  createKey(name: string): void {
    this.gpg('--quick-generate-key', name, 'ed25519', 'sign', 'never');
  }

  remove(): void {
    execFileSync('gpgconf', ['--kill', 'all'], { env: this.env, timeout: 60_000 });
    rmSync(this.env.GNUPGHOME, { recursive: true, force: true });
  }
}

/** Returns the file name of the package. */
export function buildPackage(source: string, args: readonly string[], env = process.env): string {
  const script = join(source, 'scripts/package/build-deb.ts');
  return basename(
    execFileSync(process.execPath, [script, ...args], { env, encoding: 'utf8', timeout: 600_000 }).trim(),
  );
}

/** Builds the package of a release's commit in `out`, and returns its file name. */
export function buildReleasedPackage(out: string, release: string): string {
  const source = join(out, 'release');
  mkdirSync(source);
  buildRelease(source, release);
  return buildPackage(source, ['--out', out]);
}

/**
 * Builds this checkout's package and a repository in `out`, with a new key. Returns the file name of the
 * package.
 */
export function buildRepository(out: string, ...args: string[]): string {
  const keyring = new Keyring();
  try {
    keyring.createKey('Site');
    return buildPackage(checkout, ['--out', out, '--sign-key', 'Site', ...args], keyring.env);
  } finally {
    keyring.remove();
  }
}

/** The names in a package's Depends. */
export function dependenciesOf(deb: string): readonly string[] {
  return execFileSync('dpkg-deb', ['--field', deb, 'Depends'], { encoding: 'utf8', timeout: 60_000 })
    .split(',')
    .map((dependency) => dependency.trim().split(' ')[0]!);
}

/**
 * The manual's commands that add the repository, for a container that has it in /share and cannot reach
 * Debian's mirror.
 */
export function addRepositoryScript(): string {
  const page = readFileSync(join(checkout, 'docs/guide/packages.md'), 'utf8');
  const [, commands] = /^```sh\n([^`]*)^apt install skein$/m.exec(page) ?? [];
  assert.ok(commands, 'the guide to packages no longer installs from a repository');
  return `exec 2>&1; rm /etc/apt/sources.list; cp -r /share/skein-repository /srv/\n${commands}`;
}
