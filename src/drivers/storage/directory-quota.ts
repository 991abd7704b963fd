/**
 * Finds the quota that limits a directory, such as that of an XFS project or a ZFS dataset. Such a directory
 * reports less free space than the directories around it. This module does no I/O of its own.
 */

import { dirname, join } from 'node:path';
import { mountOf, parseMountInfo, realPlace, spaceIdOf } from './mount-info.ts';
import type { DirectoryQuota } from './types.ts';

/** The directories are not measured at the same instant, so a smaller difference means nothing. */
const min_difference_mib = 16;
/** A ZFS pool may have thousands of datasets. */
const max_other_mounts = 16;

/** Returns the directory and its parents, up to the mount point. */
function upToMount(path: string, point: string): readonly string[] {
  return path === point || path === '/' ? [path] : [path, ...upToMount(dirname(path), point)];
}

/**
 * Resolves with undefined if no quota leaves the directory less space than its file system has.
 * @param path A path without symbolic links.
 * @param freeMib Measures a directory. If that fails, the directory is ignored.
 */
export async function quotaOf(
  mountinfo: string,
  path: string,
  freeMib: (directory: string) => Promise<number>,
): Promise<DirectoryQuota | undefined> {
  const own = mountOf(mountinfo, path);
  if (own === undefined) return undefined;
  // Other mounts show the rest of the file system, if this one is a dataset or a bind mount. A mount that
  // another one covers cannot be measured.
  const mounts = parseMountInfo(mountinfo)
    .filter((mount) => spaceIdOf(mount) === spaceIdOf(own) && mount.point !== own.point)
    .map(({ point, source, root }) => ({ point, name: join(source, root, '/') }))
    .sort((a, b) => a.name.length - b.name.length)
    .slice(0, max_other_mounts)
    .filter(({ point }) => realPlace(mountinfo, point).space_id === spaceIdOf(own));
  const above = mounts.filter(({ name }) => join(own.source, own.root, '/').startsWith(name)).reverse();
  const enclosing = [...upToMount(path, own.point), ...above.map(({ point }) => point)];
  const all = [...new Set([...enclosing, ...mounts.map(({ point }) => point)])];
  const sizes = await Promise.all(all.map((directory) => freeMib(directory).catch(() => undefined)));
  const [free_mib] = sizes;
  if (free_mib === undefined) return undefined;
  const larger = sizes.findIndex((size = 0) => size > free_mib + min_difference_mib);
  if (larger === -1) return undefined;
  return {
    id: realPlace(mountinfo, enclosing[Math.min(larger, enclosing.length) - 1]!).origin,
    file_system_free_mib: Math.max(...sizes.map((size = 0) => size)),
  };
}
