/** Finds the files that VMware names by the paths of its own host, which may be mounted anywhere here. */

import { posix } from 'node:path';
import { ImportError, type SourceHost } from '../types.ts';
import { quoted } from './settings.ts';

const max_depth = 16;

/** Rewrites the paths of Windows, and those of the form `[datastore] directory/file`. */
export function posixName(name: string): string {
  return name
    .replaceAll('\\', '/')
    .replace(/^[a-z]:\//i, '/$&')
    .replace(/^\[\] ?\//, '/')
    .replace(/^\[([^\]]+)\] (?=.*\/)/, '/vmfs/volumes/$1/');
}

/**
 * Returns the path of a file that `referrer` names. An absolute path that does not exist here is looked for
 * below the roots, where the longest match of its end wins. The caller must check that the file is its own.
 */
export async function locate(
  host: SourceHost,
  referrer: string,
  name: string,
  roots: readonly string[],
): Promise<string> {
  const path = posixName(name);
  if (!path.startsWith('/')) return `${posix.dirname(referrer)}/${path}`;
  if ((await host.file(path)) !== null) return path;
  const parts = path.split('/').filter(Boolean).slice(-max_depth);
  for (const from of parts.keys()) {
    const found = new Set<string>();
    for (const root of roots) {
      // The root may itself be a part of the path, such as the guest's directory or the file.
      const base = posix.basename(root) === parts[from] ? [root, posix.dirname(root)] : [root];
      for (const candidate of base.map((each) => posix.join(each, ...parts.slice(from)))) {
        const file = candidate === referrer ? null : await host.file(candidate);
        if (file !== null) found.add(file.path);
      }
    }
    if (found.size > 1)
      throw new ImportError(
        `${quoted(name)} could be ${[...found].join(' or ')}`,
        'mount its storage at the path that VMware uses',
      );
    if (found.size === 1) return [...found][0]!;
  }
  throw new ImportError(
    `its file ${quoted(name)} does not exist here`,
    '--allow-path with the directory where that file or its datastore is mounted',
  );
}
