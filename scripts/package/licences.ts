/** The libraries that a package contains, and the licences that it must carry for them. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface Library {
  readonly name: string;
  readonly version: string;
  /** An SPDX expression. */
  readonly licence: string;
  /** The directory that has the licence's text. */
  readonly dir: string;
}

interface LockEntry {
  readonly version: string;
  readonly license?: string;
  readonly dependencies?: object;
  readonly devDependencies?: object;
  readonly optionalDependencies?: object;
}

export const licence_separator = `\n${'='.repeat(78)}\n`;

/**
 * Tools for the build and the tests, of which nothing is shipped, and Node, whose licence comes from the
 * chosen release. Every other dependency counts as shipped, so that a new one cannot be forgotten.
 */
const not_libraries =
  /^(@biomejs\/.*|@types\/.*|axe-core|esbuild|fast-check|github-slugger|marked|github-slugger|marked|node-linux-.*|oidc-provider|playwright-core|typescript)$/;

/** Code that npm packages have copied from other projects, by the name of the package. */
const vendored: Readonly<Record<string, readonly Omit<Library, 'version'>[]>> = {
  '@novnc/novnc': [{ name: 'pako', licence: 'MIT', dir: 'vendor/pako' }],
  'classic-level': [
    { name: 'LevelDB', licence: 'BSD-3-Clause', dir: 'deps/leveldb/leveldb-1.20' },
    { name: 'Snappy', licence: 'BSD-3-Clause', dir: 'deps/snappy/snappy' },
  ],
};

/**
 * Where Node finds the package `name` from the directory `from`. Null for an optional one that is not
 * installed.
 */
function locate(root: string, from: string, name: string): string | null {
  const dir = join(from, 'node_modules', name);
  if (existsSync(join(root, dir, 'package.json'))) return dir;
  return from === '.' ? null : locate(root, dirname(from), name);
}

/**
 * Returns Skein's libraries and all their dependencies, including those that the bundler leaves out as
 * unused.
 */
export function bundledLibraries(root: string): readonly Library[] {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, LockEntry>;
  };
  const found = new Map<string, Library>();
  // The loop also visits the directories that it adds.
  const dirs = new Set(['']);
  for (const from of dirs) {
    const { dependencies, devDependencies, optionalDependencies } = packages[from]!;
    for (const name of Object.keys({ ...dependencies, ...devDependencies, ...optionalDependencies })) {
      const dir = not_libraries.test(name) ? null : locate(root, from, name);
      if (dir === null) continue;
      const entry = packages[dir];
      if (entry === undefined) throw new Error(`${dir} is not in package-lock.json\nTry: npm ci`);
      const { version, license = 'see its text' } = entry;
      dirs.add(dir);
      found.set(`${name} ${version}`, { name, version, licence: license, dir: join(root, dir) });
    }
  }
  return [...found.keys()].sort().flatMap((key) => {
    const library = found.get(key)!;
    const parts = (vendored[library.name] ?? []).map((part) => ({
      ...part,
      version: `in ${library.name}`,
      dir: join(library.dir, part.dir),
    }));
    return [library, ...parts];
  });
}

export function licenceTexts(libraries: readonly Library[]): string {
  return libraries
    .map(({ name, version, licence, dir }) => {
      const files = readdirSync(dir).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
      const texts = files.sort().map((file) => readFileSync(join(dir, file), 'utf8'));
      return [`${name} ${version} (${licence})`, ...texts].join('\n\n');
    })
    .join(licence_separator);
}

export function libraryTable(libraries: readonly Library[]): string {
  const rows = [{ name: 'Library', version: 'Version', licence: 'Licence' }, ...libraries];
  const width = (column: 'name' | 'version'): number =>
    Math.max(...rows.map((row) => row[column].length)) + 2;
  return rows
    .map(
      ({ name, version, licence }) =>
        `${name.padEnd(width('name'))}${version.padEnd(width('version'))}${licence}\n`,
    )
    .join('');
}
