/**
 * Stores the remotes that a user has added, in files that only that user can read. A remote is a cluster's
 * address and CA, with the user's login to it.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { RemoteSettings } from './types.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

export interface StoredRemote extends Pick<RemoteSettings, 'server_name' | 'token' | 'session'> {
  readonly url: string;
  readonly ca: string;
  /**
   * The user name and the realm (LDAP directory or OpenID Connect provider) of the last login, which the next
   * login uses by default.
   */
  readonly user?: string | undefined;
  readonly realm?: string | undefined;
}

/** Names have no capitals, because some file systems ignore case. */
const name_pattern = /^[a-z0-9][a-z0-9._-]{0,62}$/;

function directoryOf(env: Environment): string | undefined {
  const base = env['XDG_CONFIG_HOME'] || env['APPDATA'] || (env['HOME'] && join(env['HOME'], '.config'));
  const own = env['SKEIN_CONFIG_DIR'] || (base && join(base, 'skein'));
  return own ? join(own, 'remotes') : undefined;
}

function pathOf(env: Environment, name: string, suffix: '' | '.json' | '.nodes'): string {
  const directory = directoryOf(env);
  if (directory === undefined)
    throw new Error('there is no directory for remotes: set HOME or SKEIN_CONFIG_DIR');
  if (name_pattern.test(name)) return join(directory, name + suffix);
  throw new Error('the name of the remote is invalid: expected small letters, digits, ".", "_" and "-"');
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

const readText = (path: string): string | undefined => unlessMissing(() => readFileSync(path, 'utf8').trim());

function writeText(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const temporary = `${path}.${process.pid}`;
  rmSync(temporary, { force: true });
  writeFileSync(temporary, `${text}\n`, { mode: 0o600, flag: 'wx', flush: true });
  renameSync(temporary, path);
}

export function remoteNames(env: Environment): readonly string[] {
  const files = unlessMissing(() => readdirSync(directoryOf(env) ?? '')) ?? [];
  return files
    .flatMap((file) => /^(.+)\.json$/.exec(file)?.[1] ?? [])
    .filter((name) => name_pattern.test(name))
    .sort();
}

export const hasRemote = (env: Environment, name: string): boolean =>
  readText(pathOf(env, name, '.json')) !== undefined;

/**
 * Reads a stored remote.
 * @throws Error if the remote does not exist, or its file is damaged or accessible to other users
 */
export function readRemote(env: Environment, name: string): StoredRemote {
  const path = pathOf(env, name, '.json');
  const text = readText(path);
  if (text === undefined) throw new Error(`there is no remote "${name}"`);
  // The mode is not checked on Windows, where the user's profile directory protects the file.
  if (process.platform !== 'win32' && (statSync(path).mode & 0o077) !== 0)
    throw new Error(`other users have access to ${path}: change its mode to 600`);
  try {
    const stored = JSON.parse(text) as StoredRemote;
    if (URL.canParse(stored.url) && stored.ca.includes('CERTIFICATE')) return stored;
  } catch {
    // Discard the parser's error, because its message could quote the credentials.
  }
  throw new Error(`${path} is damaged: remove the remote, and add it again`);
}

export function writeRemote(env: Environment, name: string, remote: StoredRemote): void {
  writeText(pathOf(env, name, '.json'), JSON.stringify(remote, null, 2));
}

/**
 * Deletes a remote. If it was the default, no other remote takes its place, because the next command would
 * then go to an unexpected cluster.
 */
export function deleteRemote(env: Environment, name: string): void {
  if (defaultRemote(env) === name) rmSync(pathOf(env, 'default', ''));
  for (const suffix of ['.nodes', '.json'] as const) rmSync(pathOf(env, name, suffix), { force: true });
}

export const defaultRemote = (env: Environment): string | undefined =>
  directoryOf(env) && (readText(pathOf(env, 'default', '')) || undefined);

export const setDefaultRemote = (env: Environment, name: string): void =>
  writeText(pathOf(env, 'default', ''), name);

/**
 * Returns the settings of a stored remote. Any command may update the list of known nodes. That list has its
 * own file, so that an update cannot overwrite a concurrent login.
 */
export function storedSettings(env: Environment, name: string): RemoteSettings {
  const { url, ca, server_name, token, session } = readRemote(env, name);
  const path = pathOf(env, name, '.nodes');
  const known = (readText(path) ?? '')
    .split(/\s+/)
    .filter((line) => /^https:/.test(line) && URL.parse(line)?.origin === line);
  function remember(origins: readonly string[]): void {
    try {
      if (readText(path) !== origins.join('\n')) writeText(path, origins.join('\n'));
    } catch {
      // Ignore the error. If the directory is read-only, each command just learns the nodes again.
    }
  }
  return { name, endpoints: [url], known, remember, ca, server_name, token, session };
}
