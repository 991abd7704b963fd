/**
 * Tells whether a path is on the host's local root file system, without touching any other file system. A
 * call on such a path cannot hang on a file server, and if the root file system hangs, the host is lost
 * anyway.
 */

import { readFileSync } from 'node:fs';
import { lstat, readlink } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { parseMountInfo } from './mount-info.ts';

const local_types = new Set(['btrfs', 'ext2', 'ext3', 'ext4', 'f2fs', 'overlay', 'tmpfs', 'xfs', 'zfs']);
/**
 * How long the findings are cached, so that they serve a burst of calls. Missing a share that was mounted
 * within this time is harmless, because its server has only just answered.
 */
const max_age_ms = 100;
/**
 * With more than this many mounts, the findings are cached for longer. A long mount table is costly to read,
 * and a host that is short of CPU time would otherwise read it again for every call.
 */
const long_table = { mounts: 100, max_age_ms: 3_000 };
const max_links = 8;

interface Survey {
  readonly made_ms: number;
  readonly mountinfo: string;
  /** The mount points of all other file systems. They include "/" if the root file system is not local. */
  readonly foreign: ReadonlySet<string>;
  /** The cached results of {@link resolve}, by path. */
  readonly resolved: Map<string, string | null>;
}

let last: Survey | null = null;

/** @param mountinfo the text of `/proc/self/mountinfo` */
export function foreignMounts(mountinfo: string): ReadonlySet<string> {
  const mounts = parseMountInfo(mountinfo);
  const root = mounts.findLast(({ point }) => point === '/');
  if (root === undefined || !local_types.has(root.type)) return new Set(['/']);
  return new Set(
    mounts.filter(({ device, point }) => device !== root.device && point !== '/').map(({ point }) => point),
  );
}

/**
 * Resolves a path one component at a time. Returns null if the path leaves the root file system, or ends at a
 * device or a pipe.
 */
async function resolve(survey: Survey, path: string, links: number): Promise<string | null> {
  if (dirname(path) === path) return survey.foreign.has('/') ? null : '/';
  const known = survey.resolved.get(path);
  if (known !== undefined) return known;
  const parent = await resolve(survey, dirname(path), links);
  const found = parent === null ? null : await enter(survey, parent, basename(path), links);
  survey.resolved.set(path, found);
  return found;
}

async function enter(survey: Survey, parent: string, name: string, links: number): Promise<string | null> {
  const path = join(parent, name);
  if (survey.foreign.has(path)) return null;
  const stats = await lstat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  // A call on a missing path fails without leaving the root file system.
  if (stats === undefined || stats.isFile() || stats.isDirectory()) return path;
  if (!stats.isSymbolicLink() || links >= max_links) return null;
  const target = await readlink(path);
  return await resolve(survey, isAbsolute(target) ? target : `${parent}/${target}`, links + 1);
}

/**
 * Resolves with whether the path is on the local root file system, and with false when in doubt. It never
 * rejects.
 */
export async function isOnRootFileSystem(path: string): Promise<boolean> {
  try {
    const now_ms = performance.now();
    const is_long = last !== null && last.foreign.size > long_table.mounts;
    if (last === null || now_ms - last.made_ms > (is_long ? long_table.max_age_ms : max_age_ms)) {
      const mountinfo = readFileSync('/proc/self/mountinfo', 'utf8');
      const foreign = mountinfo === last?.mountinfo ? last.foreign : foreignMounts(mountinfo);
      last = { made_ms: now_ms, mountinfo, foreign, resolved: new Map() };
    }
    return isAbsolute(path) && (await resolve(last, path, 0)) !== null;
  } catch {
    return false;
  }
}
