/**
 * The files that the Debian package has in /usr/lib/skein, apart from Node. Labs in tests run the same files.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { host_omits, host_parts } from './contents.mjs';

export interface Manifest {
  readonly bin: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

export const node_package = `node_modules/node-linux-${process.arch}`;
/** Matches files that are not shipped: C++ sources, and the binaries of other platforms. */
const unused = new RegExp(`/classic-level/deps$|/prebuilds/(?!linux-${process.arch})|\\.musl\\.node$`);

export function manifestOf(dir: string): Manifest {
  return JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8')) as Manifest;
}

/** The directories of the modules that are not bundled, and of those that they need. */
function moduleDirs(root: string): readonly string[] {
  const names = new Set(Object.keys(manifestOf(root).dependencies ?? {}));
  // The loop also visits the names that it adds.
  for (const name of names) {
    const dir = join(root, 'node_modules', name);
    const { dependencies = {}, optionalDependencies = {} } = manifestOf(dir);
    for (const needed of Object.keys({ ...dependencies, ...optionalDependencies })) {
      const nested = existsSync(join(dir, 'node_modules', needed));
      const left_out = needed in optionalDependencies && !existsSync(join(root, 'node_modules', needed));
      if (!nested && !left_out) names.add(needed);
    }
  }
  return [...names].map((name) => `node_modules/${name}`);
}

/** @param root a checkout that was built. The paths are relative to it. */
export function hostFiles(root: string): readonly string[] {
  function filesAt(path: string): readonly string[] {
    if (host_omits.includes(path) || unused.test(path)) return [];
    // A file may have vanished, because a concurrent build renames its temporary files.
    const stats = statSync(join(root, path), { throwIfNoEntry: false });
    if (stats?.isDirectory())
      return readdirSync(join(root, path)).flatMap((name) => filesAt(join(path, name)));
    return stats ? [path] : [];
  }
  return [...host_parts, ...moduleDirs(root)].flatMap(filesAt);
}
