/**
 * Mounts Gluster volumes with FUSE when they are first needed. They stay mounted, because guests outlive the
 * agent.
 */

import { mkdir, readFile, realpath, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Params } from '../../../config/model.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { filesIn } from '../storage-files.ts';

export interface GlusterVolume {
  readonly host: string;
  readonly port: number;
  readonly volume: string;
}

const timeout_ms = 30_000;

export function glusterVolume(params: Params): GlusterVolume {
  const found = { host: String(params.host), port: Number(params.port), volume: String(params.volume) };
  const refuse = (key: keyof GlusterVolume, expected: string): never => {
    throw new DriverError(
      'invalid',
      `invalid Gluster ${key} ${JSON.stringify(params[key])}: expected ${expected}`,
    );
  };
  if (!/^[\w:][\w.:-]*$/.test(found.host)) refuse('host', 'a host name or an IP address');
  if (!Number.isInteger(found.port) || found.port < 1 || found.port > 65_535) refuse('port', '1 to 65535');
  if (!/^\w[\w-]*$/.test(found.volume)) refuse('volume', 'letters, digits, - and _');
  return found;
}

/** The types of the file systems that are mounted at `path`, the visible one last. */
async function mountedAt(path: string): Promise<readonly string[]> {
  const lines = (await readFile('/proc/self/mounts', 'utf8')).split('\n').map((line) => line.split(' '));
  const escaped = path.replace(
    /[ \t\n\\]/g,
    (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  return lines.filter(([, where]) => where === escaped).map(([, , type = '']) => type);
}

async function mountGluster({ host, port, volume }: GlusterVolume, path: string): Promise<void> {
  const argv = [
    'glusterfs',
    `--volfile-server=${host}`,
    `--volfile-server-port=${port}`,
    `--volfile-id=${volume}`,
    // By default the client buffers even O_DIRECT writes, and could send those of a fenced guest after its
    // failover.
    '--xlator-option=*-write-behind.strict-O_DIRECT=on',
    `--log-file=${path}.log`,
    '--log-level=WARNING',
    path,
  ];
  // Remove the old log. It is on a file system in memory, and failing attempts would make it grow without
  // limit.
  await rm(`${path}.log`, { force: true });
  try {
    await runCommand(argv, { timeout_ms });
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    if (error.code === 'missing-program')
      throw new DriverError(error.code, 'glusterfs is not installed', 'apt install glusterfs-client');
    throw new DriverError(
      error.code,
      `cannot mount Gluster volume ${volume} from ${host}, port ${port}${error.code === 'timeout' ? `: no answer within ${timeout_ms / 1000} s` : ''}`,
      `check that the volume is started, and see ${path}.log`,
    );
  }
}

async function mount(volume: GlusterVolume, path: string): Promise<void> {
  const types = await mountedAt(path);
  if (types.at(-1) === 'fuse.glusterfs') {
    const is_dead = await filesIn(path)
      .statfs(path)
      .then(
        () => false,
        (error: NodeJS.ErrnoException) => error.code === 'ENOTCONN' || Promise.reject(error),
      );
    if (!is_dead) return;
    await runCommand(['umount', '--lazy', '--no-canonicalize', path], { timeout_ms });
  }
  if (types.length === 0) {
    await mkdir(path, { recursive: true });
    // Mount a read-only file system first, so that nothing can be written to this path while the Gluster
    // volume is not mounted on top of it.
    await runCommand(['mount', '-t', 'tmpfs', '-o', 'ro,size=4k', 'unmounted-gluster', path], { timeout_ms });
  }
  await mountGluster(volume, path);
}

/**
 * Returns a function that mounts a Gluster volume if necessary, and resolves with its mount point below
 * `directory`.
 */
export function createMounts(directory: string): (volume: GlusterVolume) => Promise<string> {
  /** Callers share an attempt, so that they do not wait for a dead server one after the other. */
  const attempts = new Map<string, Promise<void>>();
  return async (volume) => {
    await mkdir(directory, { recursive: true });
    const path = join(await realpath(directory), `${volume.host}_${volume.port}_${volume.volume}`);
    if (!attempts.has(path))
      attempts.set(
        path,
        mount(volume, path).finally(() => attempts.delete(path)),
      );
    await attempts.get(path);
    return path;
  };
}
