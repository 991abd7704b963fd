/**
 * Finds out what has become of an image that a process still has open. A guest in its sandbox keeps writing
 * to a file system that the host has unmounted, so an image that has vanished from its path may have every
 * write.
 */

import { readdir, readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { runCommand } from '../../process/run-command.ts';
import type { OpenFate } from '../types.ts';
import type { ImagePath } from './image-path.ts';
import { isMarkerFile } from './marker-files.ts';

type Inode = Readonly<Record<'device' | 'number' | 'links', string>>;

/** Uses a program, because the lookup may hang, and an inode number may be too large for a float. */
async function inodeAt(path: string): Promise<Inode | null> {
  const argv = ['stat', '--dereference', '--format=%d %i %h', '--', path];
  const { code, stdout } = await runCommand(argv, { timeout_ms: 15_000, allow_failure: true });
  const [device = '', number = '', links = ''] = stdout.trim().split(' ');
  return code === 0 ? { device, number, links } : null;
}

async function openInode(pid: number, name: string): Promise<Inode | null> {
  // The process may end at any time.
  for (const descriptor of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
    const link = `/proc/${pid}/fd/${descriptor}`;
    const target = basename(await readlink(link).catch(() => ''));
    if (target === name || target === `${name} (deleted)`) return await inodeAt(link);
  }
  return null;
}

export async function fateOfImage({ path, base, files }: ImagePath, pid?: number): Promise<OpenFate> {
  const open = pid === undefined ? null : await openInode(pid, basename(path));
  if (open?.links === '0') return 'displaced';
  const present = await inodeAt(path);
  if (present !== null) {
    if (open === null) return 'unknown';
    if (present.device !== open.device) return 'unmounted';
    return present.number === open.number ? 'in-place' : 'displaced';
  }
  const pool = await inodeAt(base);
  if (pool === null || (open !== null && open.device !== pool.device)) return 'unmounted';
  // A bind mount has the same device as the directory below it, so only the pool's marker tells them apart.
  return (await files.readdir(base)).some(isMarkerFile) ? 'displaced' : 'unmounted';
}
