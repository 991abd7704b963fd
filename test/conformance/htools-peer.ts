/**
 * Finds and runs Ganeti's own htools for comparison, with the samples and shell tests that come with them.
 * They belong to their authors, so they are used where a package or a person installed them, and are never
 * copied into this project.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import type { Said } from '../../cli/htools/testing/world.ts';
import { installedOrUnpacked } from './testdata.ts';

/** The location in Debian's package ganeti-testsuite. */
const packaged = installedOrUnpacked('/usr/share/ganeti/testsuite/test');
const variable = 'SKEIN_HTOOLS_TESTDATA';

export const samples_missing =
  `no samples of Ganeti's htools: expected Debian's ganeti-testsuite, installed, or ${variable} naming its folder ` +
  'test, which holds data/htools and hs/shelltests';

/**
 * Returns why tests that need this program of Ganeti are skipped, or false if it is installed. In CI it
 * always returns false, so that the tests fail without the program.
 */
export function peerMissing(program: string): string | false {
  const { error } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return error === undefined || process.env.CI
    ? false
    : `no ${program} of Ganeti's: expected Debian's ganeti-htools, installed`;
}

/**
 * Returns the folder of Ganeti's test suite, or null if there is none.
 * @throws Error if the environment variable names a folder without the samples, because that is a mistake
 */
function suiteFolder(): string | null {
  const given = process.env[variable];
  const holds = (folder: string): boolean => existsSync(join(folder, 'data', 'htools', 'hroller-full.data'));
  if (given !== undefined && !holds(given)) throw new Error(`${variable}=${given}: no data/htools in it`);
  return given ?? packaged.find(holds) ?? null;
}

/** The folder of the sample clusters; null when there is none. */
export function sampleFolder(): string | null {
  const suite = suiteFolder();
  return suite === null ? null : join(suite, 'data', 'htools');
}

/** The folder of the shell tests; null when there is none. */
export function shellTestFolder(): string | null {
  const suite = suiteFolder();
  return suite === null ? null : join(suite, 'hs', 'shelltests');
}

/** Returns the paths of the samples in Ganeti's text format, sorted by name. */
export function samples(folder: string): readonly string[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith('.data'))
    .sort()
    .map((name) => join(folder, name));
}

/** The name of the first group of a file in the text format. */
export function firstGroup(path: string): string {
  return readFileSync(path, 'utf8').split('|', 1)[0] ?? '';
}

export function runPeer(program: string, argv: readonly string[]): Said {
  const { stdout, stderr, status, error } = spawnSync(program, argv, {
    encoding: 'utf8',
    maxBuffer: 64 * 1024 * 1024,
  });
  if (error !== undefined) throw error;
  return { out: stdout, err: stderr, status: status ?? -1 };
}

/** Creates a temporary folder that is removed when the test ends. */
export function scratchFolder(t: { after(done: () => void): void }): string {
  const folder = mkdtempSync(join(tmpdir(), 'skein-htools-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/**
 * Removes the parts of a help text that must differ between Ganeti and Skein: the version, and the
 * description of `-L`, which reads from Skein's agent here.
 */
export function commonHelp(text: string): string {
  return text
    .replace(/\((ganeti|skein)\) version .*/, '')
    .replace(
      /collect data (via Luxi|from this host's agent), optionally using the given SOCKET path \[.*\]/,
      '',
    );
}
