/**
 * Finds and reads the test data of etcd's Raft library on this machine. The data belongs to its authors, so
 * it is read where a package or a person installed it, and is never copied into this project.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { type Case, parseCases } from './datadriven.ts';

/** Where a package's folder may be. scripts/ci/install-basics.sh unpacks packages into the test cache. */
export function installedOrUnpacked(folder: string): readonly string[] {
  return [
    folder,
    join(process.env.SKEIN_TEST_CACHE || join(tmpdir(), 'skein-test-cache'), 'testdata', folder),
  ];
}

/**
 * The library's folder in Debian packages: first in golang-etcd-server-dev of Debian 12, then in later
 * versions.
 */
const packaged = [
  '/usr/share/gocode/src/go.etcd.io/etcd/raft',
  '/usr/share/gocode/src/go.etcd.io/etcd/raft/v3',
  '/usr/share/gocode/src/go.etcd.io/raft/v3',
  '/usr/share/gocode/src/go.etcd.io/raft',
].flatMap(installedOrUnpacked);

const variable = 'SKEIN_RAFT_TESTDATA';

/** Why tests that need the data are skipped when there is none. */
export const missing =
  `no test data of etcd's Raft library: expected Debian's golang-etcd-server-dev, installed, ` +
  `or ${variable} naming a folder that holds quorum/testdata and confchange/testdata`;

export interface DataFile {
  readonly name: string;
  readonly text: string;
  readonly cases: readonly Case[];
}

/**
 * Returns the library's folder, or null if there is none.
 * @throws Error if {@link variable} names a folder without the data, because that is a mistake
 */
export function libraryFolder(): string | null {
  const given = process.env[variable];
  const holds = (folder: string): boolean => existsSync(join(folder, 'quorum', 'testdata'));
  if (given !== undefined && !holds(given)) throw new Error(`${variable}=${given}: no quorum/testdata in it`);
  return given ?? packaged.find(holds) ?? null;
}

/**
 * Parses every test file of one part of the library, such as `quorum`, sorted by name.
 * @throws SyntaxError naming file and line
 */
export function dataFiles(library: string, part: string): readonly DataFile[] {
  const folder = join(library, part, 'testdata');
  const names = readdirSync(folder).filter((name) => name.endsWith('.txt'));
  return names.sort().map((name) => {
    const text = readFileSync(join(folder, name), 'utf8');
    try {
      return { name, text, cases: parseCases(text) };
    } catch (error) {
      throw new SyntaxError(`${join(folder, name)}: ${(error as Error).message}`);
    }
  });
}
