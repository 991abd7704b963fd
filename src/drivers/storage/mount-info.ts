/** Reads the mount table, and finds where a path really is. This module does no I/O. */
import { join, relative } from 'node:path';

/**
 * `root` is the directory of the file system that is mounted at `point`. `options` are those of the file
 * system, and `flags` those of this mount.
 */
type Mount = Readonly<Record<'device' | 'root' | 'point' | 'type' | 'source' | 'options' | 'flags', string>>;

export interface RealPlace {
  /** The path without symbolic links. */
  readonly path: string;
  /** Directories with the same value share their free space, as far as their quotas allow. */
  readonly space_id: string;
  /** The file system, followed by the path inside it. It is the same through every bind mount. */
  readonly origin: string;
}

/** @param mountinfo the text of `/proc/self/mountinfo` */
export function parseMountInfo(mountinfo: string): readonly Mount[] {
  return Array.from(
    mountinfo.matchAll(/^\S+ \S+ (\S+) (\S+) (\S+) (\S+).*? - (\S+) ?(\S*) ?(\S*)/gm),
    (match) => {
      const [, device = '', root = '', point = '', flags = '', type = '', source = '', options = ''] =
        match.map((field) =>
          field.replace(/\\([0-7]{3})/g, (_, octal: string) =>
            String.fromCharCode(Number.parseInt(octal, 8)),
          ),
        );
      return { device, root, point, type, source, options, flags };
    },
  );
}

/** Returns the mount that has a path without symbolic links. */
export function mountOf(mountinfo: string, path: string): Mount | undefined {
  return mountsAbove(mountinfo, path).at(-1);
}

/** Like {@link mountOf}, but looks through a bind mount of a directory onto itself. */
export function underlyingMountOf(mountinfo: string, path: string): Mount | undefined {
  const mounts = mountsAbove(mountinfo, path);
  const origins = mounts.map((mount) => originIn(mount, path));
  return mounts.findLast((_, at) => origins[at] !== origins[at - 1]);
}

/** The exports of an NFS server can have the same device and root, and differ only in their sources. */
function originIn(mount: Pick<Mount, 'device' | 'source' | 'root' | 'point'>, path: string): string {
  return join(mount.device, mount.source, mount.root, relative(mount.point, path), '.');
}

function mountsAbove(mountinfo: string, path: string): readonly Mount[] {
  return parseMountInfo(mountinfo)
    .filter((mount) => join(path, '/').startsWith(join(mount.point, '/')))
    .sort((a, b) => a.point.length - b.point.length);
}

/** @param path A path without symbolic links. */
export function realPlace(mountinfo: string, path: string): RealPlace {
  const { device = '', root = '/', point = '/', type = '', source = '' } = mountOf(mountinfo, path) ?? {};
  const origin = originIn({ device, source, root, point }, path);
  return { path, origin, space_id: spaceIdOf({ device, type, source }) };
}

/** Each ZFS dataset is a device, but all of them take their space from the ZFS pool. */
export const spaceIdOf = ({ device, type, source }: Pick<Mount, 'device' | 'type' | 'source'>): string =>
  type === 'zfs' ? source.split('/')[0]! : device;

/**
 * Whether a write to the path may fail with EDQUOT. Only a few file systems show their quotas in the mount
 * table. XFS answers ENOSPC at the limit of a project.
 * @param path A path without symbolic links.
 */
export function mayExceedQuota(mountinfo: string, path: string): boolean {
  const { type = '', options = '' } = mountOf(mountinfo, path) ?? {};
  if (type === 'xfs') return /\b(usr|grp)quota\b/.test(options);
  return !/^(ext[234]|tmpfs)$/.test(type) || /\b(usr|grp|prj)?j?quota\b/.test(options);
}

/**
 * Whether a cached write to the path can succeed, and be refused later for lack of space. The error then goes
 * to another write, so a guest that is paused and resumed would lose the data unnoticed.
 * @param path A path without symbolic links.
 */
export const refusesWritesLate = (mountinfo: string, path: string): boolean =>
  /^(nfs4?|cifs|smb3)$/.test(mountOf(mountinfo, path)?.type ?? '');
