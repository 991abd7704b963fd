/** Finds what each test file depends on, so that a result counts for exactly those contents. */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';
import { needs, type TestFile } from '../../test/plan.ts';
import { record_path } from './record.ts';

/** Returns the lines that git prints, or no lines if git fails. */
export function git(root: string, ...args: readonly string[]): readonly string[] {
  const options = { cwd: root, encoding: 'utf8', timeout: 60_000, maxBuffer: 1 << 26 } as const;
  const { status, stdout } = spawnSync('git', ['-c', 'core.quotePath=false', ...args], options);
  return status === 0 ? stdout.split('\n').filter((line) => line !== '') : [];
}

const isManual = (path: string): boolean => path.startsWith('docs/') || path.endsWith('.md');
const isTestCode = (path: string): boolean => /\.test\.ts$|^(test|bench|sim\/mutants)\/.*\.ts$/.test(path);
/** These tables name test files without using them. */
const tables = ['test/plan.ts', 'test/expected-skips.ts'];

/** Every test depends on the shared files. The other files count only for the tests that name them. */
function isShared(path: string): boolean {
  return path === 'test/expected-skips.ts' || !(isManual(path) || isTestCode(path));
}

export interface Inputs {
  /** The seed of random test cases. It changes with the shared files, and is the same on every machine. */
  readonly seed: number;
  /** The files that the test depends on besides the shared ones: itself, its support files and its pages. */
  ownFiles(file: TestFile): readonly string[];
  /** A hash of everything that the test depends on. */
  keyOf(file: TestFile): string;
}

/**
 * Reads the checkout as it is now, with new files and changes that are not committed. Ignored files and the
 * record are left out. Returns undefined outside of a git checkout.
 */
export function readInputs(root: string): Inputs | undefined {
  const hashes = new Map<string, string>();
  const names = new Map<string, readonly string[]>();
  for (const path of git(root, 'ls-files', '--cached', '--others', '--exclude-standard').toSorted()) {
    const full = join(root, path);
    const stats = lstatSync(full, { throwIfNoEntry: false });
    if (path === record_path || stats === undefined || stats.isDirectory()) continue;
    const contents = stats.isSymbolicLink() ? readlinkSync(full) : readFileSync(full);
    hashes.set(path, `${stats.mode & 0o100} ${hash('sha256', contents)}`);
    // Tests import some files, and start or read others by name, so every quoted file name counts.
    if (path.endsWith('.ts') && !tables.includes(path))
      names.set(path, contents.toString().match(/(?<![\w./-])[\w./-]+\.(?:ts|md)(?=['"`])/g) ?? []);
  }
  if (hashes.size === 0) return undefined;
  const paths = [...hashes.keys()];
  const hashOf = (some: readonly string[]): string =>
    hash('sha256', some.map((path) => `${path} ${hashes.get(path)}\n`).join(''));
  const shared = hashOf(paths.filter(isShared));

  const resolved = new Map<string, readonly string[]>();
  function namedBy(path: string): readonly string[] {
    const found =
      resolved.get(path) ??
      (names.get(path) ?? [])
        .flatMap((name) => [join(dirname(path), name), name.replace(/^[./]+/, '')])
        // The product names pages in its messages, but does not read them.
        .filter((each) => hashes.has(each) && (isTestCode(path) || !isManual(each)));
    resolved.set(path, found);
    return found;
  }

  function ownFiles({ path, parts = [path], pages = [] }: TestFile): readonly string[] {
    const found = new Set(parts);
    for (const each of found) for (const next of namedBy(each)) found.add(next);
    return paths.filter(
      (each) => !isShared(each) && (found.has(each) || pages.some((page) => matchesGlob(each, page))),
    );
  }

  return {
    seed: Number.parseInt(shared.slice(0, 7), 16),
    ownFiles,
    keyOf(file) {
      const programs = (file.needs ?? []).map((name) => needs[name]);
      return hash('sha256', JSON.stringify([shared, hashOf(ownFiles(file)), programs])).slice(0, 16);
    },
  };
}
