/**
 * Gives each disk to Xen as a block device. The kernel's backend then serves it, and the kernel's request
 * counters show whether a paused guest still has writes in flight.
 */
import { openSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import type { GuestDisk } from '../../types.ts';
import { runTool } from '../xl.ts';

/**
 * Returns a block device for the disk. A file gets a loop device, which disappears when the monitor and the
 * backend have both closed it. Xen's own loop devices are not used, because they write through the page
 * cache.
 */
export async function blockDevice({ path, mode, shared }: GuestDisk): Promise<string> {
  if ((await stat(path)).isBlockDevice()) return path;
  const options = [...(shared ? ['--direct-io=on'] : []), ...(mode === 'ro' ? ['--read-only'] : [])];
  const device = (await runTool(['losetup', '--find', '--show', ...options, path])).trim();
  openSync(device, 'r');
  await runTool(['losetup', '--detach', device]);
  if (shared && (await readFile(`/sys/block/${basename(device)}/loop/dio`, 'latin1')).trim() !== '1')
    throw new Error(`the file system of ${path} does not support direct I/O, which shared disks need`);
  return device;
}
