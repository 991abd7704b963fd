/** Decides how a path of the host gets into a sandbox, by what kind of file it is. */
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { runCommand } from '../../../process/run-command.ts';
import { type FileStats, filesFor } from '../../../storage/storage-files.ts';
import { uriBlockOptions } from '../../../storage/uri/disk-uri.ts';
import { DriverError } from '../../../types.ts';
import type { Grant } from './grants.ts';
import { image_readers } from './identity.ts';
import { type Step, system_directories } from './scripts.ts';

export interface Placement {
  readonly steps: readonly Step[];
  /**
   * The steps that remove the path from the sandbox again. They are safe to repeat, and safe to run when only
   * some of `steps` were done.
   */
  readonly undo: readonly Step[];
  /**
   * The inode number, if the path is a socket. It shows when the server has replaced the socket, because the
   * sandbox would keep the old one.
   */
  readonly inode?: number;
  /** A directory to delete when the guest has ended. */
  readonly scratch?: string;
}

/**
 * The size limit for files that are copied into the sandbox. A copy occupies memory for as long as the guest
 * runs.
 */
const max_copy_bytes = 64 << 20;
const ceph_timeout_ms = 10_000;
const gluster_tls_files = [
  '/var/lib/glusterd/secure-access',
  '/etc/ssl/glusterfs.key',
  '/etc/ssl/glusterfs.pem',
];

export const isSystemPath = (path: string): boolean =>
  system_directories.some((dir) => path.startsWith(`${dir}/`));

/** Follows symbolic links. Resolves with null if there is no such file. */
export function statOrNull(path: string): Promise<FileStats | null> {
  return filesFor(path)
    .stat(path)
    .catch((error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? null : Promise.reject(error)));
}

/**
 * Returns where a path must be mounted in the sandbox, and the steps that must come first. Below a system
 * directory, the host's symbolic links and permissions apply. A parent directory there that QEMU could not
 * enter is therefore covered with an empty tmpfs.
 */
export async function destination(path: string): Promise<{ to: string; before: readonly Step[] }> {
  const to = isSystemPath(path) ? await filesFor(path).realpath(path) : resolve(path);
  let before: readonly Step[] = [];
  for (let dir = dirname(to); isSystemPath(dir); dir = dirname(dir))
    if (((await filesFor(dir).stat(dir)).mode & 0o001) === 0) before = [['cover', '', dir]];
  return { to, before };
}

/** Gives a group these permissions on the host. */
function share(path: string, stats: FileStats, gid: number, bits: number): readonly Step[] {
  const mode = (stats.mode & 0o7707) | bits;
  return [
    ...(stats.gid === gid ? [] : [['share', String(gid), path] as const]),
    ...((stats.mode & 0o7777) === mode ? [] : [['chmod', mode.toString(8), path] as const]),
  ];
}

/**
 * Creates a separate device file in the sandbox, so that the host's device file keeps its owner and udev has
 * nothing to reset.
 */
async function device(path: string, { rdev, is_block_device }: FileStats): Promise<Placement> {
  const major = (rdev >>> 8) & 0xfff;
  const minor = (rdev & 0xff) | ((rdev >>> 12) & 0xfff00);
  // The device file gets the device's real name, because tools that look for the users of a device search
  // /proc for that name.
  const real = await filesFor(path).realpath(path);
  const linked = real !== resolve(path) && !isSystemPath(path);
  const steps: readonly Step[] = [
    ['device', `${is_block_device ? 'b' : 'c'} ${major} ${minor}`, real],
    ...(linked ? [['link', relative(dirname(path), real), path] as const] : []),
  ];
  return { steps, undo: steps.map(([, , to]) => ['unlink', '', to]) };
}

/**
 * Returns the steps that mount `from` at `path` in the sandbox.
 * @param prepare Changes to the host that must come first.
 */
async function mounted(
  verb: 'bind' | 'view' | 'copy',
  from: string,
  path: string,
  prepare: readonly Step[] = [],
): Promise<Placement> {
  const { to, before } = await destination(path);
  return { steps: [...prepare, ...before, [verb, from, to]], undo: [['unbind', '', to]] };
}

/**
 * Places a file or directory read-only. It may be a secret or be shared by several guests, so it is never
 * given to the group of one guest.
 */
function readable(path: string, stats: FileStats): Promise<Placement> {
  if (stats.is_directory || (stats.mode & 0o004) !== 0) return mounted('view', path, path);
  if (stats.size <= max_copy_bytes) return mounted('copy', path, path);
  if (stats.gid !== 0 && stats.gid !== image_readers)
    throw new DriverError(
      'invalid',
      `QEMU cannot read ${path} in its sandbox`,
      'make the file readable for all users; its directory can stay private',
    );
  return mounted('view', path, path, share(path, stats, image_readers, 0o040));
}

async function scratch(path: string, gid: number): Promise<Placement> {
  const own = join(path, `skein-${randomBytes(8).toString('hex')}`);
  await filesFor(own).mkdir(own, { mode: 0o700 });
  const prepare: readonly Step[] = [
    ['share', String(gid), own],
    ['chmod', '1770', own],
  ];
  return { ...(await mounted('bind', own, path, prepare)), scratch: own };
}

/** The files that librbd reads to log in. */
async function cephFiles(options: Readonly<Record<string, unknown>>): Promise<readonly string[]> {
  const { user = 'admin', conf } = options as { readonly user?: string; readonly conf?: string };
  const found = [conf ?? '/etc/ceph/ceph.conf'];
  for (const setting of ['keyring', 'keyfile']) {
    const argv = ['ceph-conf', '--name', `client.${user}`, ...(conf ? ['--conf', conf] : [])];
    const { stdout } = await runCommand([...argv, '--show-config-value', setting], {
      timeout_ms: ceph_timeout_ms,
    });
    found.push(...stdout.split(/[,;\s]+/).filter((path) => path.startsWith('/')));
  }
  return found;
}

/**
 * The Gluster server checks QEMU's user and group, so the image is shared through the agent's mount of the
 * volume.
 */
async function glusterSteps(
  options: Readonly<Record<string, unknown>>,
  gid: number,
): Promise<readonly Step[]> {
  const [{ host, port }] = options['server'] as [{ readonly host: string; readonly port: string }];
  const mounts = (await readFile('/proc/self/mounts', 'utf8')).split('\n').map((line) => line.split(' '));
  const mount = mounts.find(
    ([, at, type]) => type === 'fuse.glusterfs' && at?.endsWith(`/${host}_${port}_${options['volume']}`),
  );
  // The Gluster client library stores the volume's description in /tmp, so the sandbox needs that directory.
  const tmp: Step = ['tmp', '', ''];
  if (mount === undefined) return [tmp];
  const image = join(mount[1]!.replaceAll('\\040', ' '), String(options['path']));
  const stats = await filesFor(image).stat(image);
  return [tmp, ['chmod', 'go+x', dirname(image)], ...share(image, stats, gid, 0o060)];
}

/**
 * Places the files that QEMU needs to open a Ceph or Gluster URI. There are no undo steps, because other
 * disks may need the same files.
 */
async function uri(path: string, gid: number): Promise<Placement> {
  const options = uriBlockOptions(path);
  const is_ceph = 'pool' in options;
  const steps = is_ceph ? [] : [...(await glusterSteps(options, gid))];
  for (const file of is_ceph ? await cephFiles(options) : gluster_tls_files) {
    const found = await place({ path: file, access: 'read' }, gid);
    if (found !== null) steps.push(...found.undo, ...found.steps);
  }
  return { steps, undo: [] };
}

/** Resolves with null if the path does not exist. @param gid the instance's group */
export async function place({ path, access }: Grant, gid: number): Promise<Placement | null> {
  if (access === 'uri') return await uri(path, gid);
  const stats = await statOrNull(path);
  if (stats === null) return null;
  if (access === 'scratch') return await scratch(path, gid);
  if (access === 'read') return await readable(path, stats);
  if (stats.rdev !== 0) return await device(path, stats);
  const bound = await mounted(
    'bind',
    path,
    path,
    share(path, stats, gid, stats.is_directory ? 0o070 : 0o060),
  );
  return stats.is_file || stats.is_directory ? bound : { ...bound, inode: stats.ino };
}
