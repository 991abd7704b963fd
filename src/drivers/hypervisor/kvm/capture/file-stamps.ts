/**
 * Computes "stamps" of disk files, which prove that no program has written to a disk between two points in
 * time. The kernel advances a file's ctime at every write, and no system call sets it back. Block devices and
 * network file systems give no such proof.
 */

import { readFile } from 'node:fs/promises';
import { runCommand } from '../../../process/run-command.ts';
import { pause } from '../guest-monitor.ts';

/** The file system types as `stat` names them. `ext2/ext3` includes ext4. */
const local_file_systems = ['ext2/ext3', 'xfs', 'btrfs', 'zfs'];
/** Two ticks of the slowest kernel clock. Writes within one tick may get the same ctime. */
const tick_ms = 20;

/** Runs the `stat` program in a separate process, because a call on a network share may hang. */
async function stat(options: readonly string[], paths: readonly string[]): Promise<string[]> {
  const { stdout } = await runCommand(['stat', ...options, '--', ...paths], { timeout_ms: 1_000 });
  return stdout.trimEnd().split('\n');
}

/**
 * Returns a stamp for each path: a string that differs after any later write. Returns null if any of the
 * paths cannot be stamped.
 */
export async function stampsOf(paths: readonly string[]): Promise<readonly string[] | null> {
  if (paths.length === 0 || !paths.every((path) => path.startsWith('/'))) return null;
  const [types, stamps, boot] = await Promise.all([
    stat(['--file-system', '--format=%T'], paths),
    stat(['--dereference', '--format=%F %d %i %s %.9Z'], paths),
    // The stamp includes the boot ID, because a crash of the host can lose a write or its ctime.
    readFile('/proc/sys/kernel/random/boot_id', 'utf8'),
  ]);
  if (!types.every((type) => local_file_systems.includes(type))) return null;
  // Some file systems record only whole seconds.
  if (!stamps.every((stamp) => stamp.startsWith('regular file ') && !stamp.endsWith('.000000000')))
    return null;
  await pause(tick_ms);
  return stamps.map((stamp) => `${boot.trim()} ${stamp}`);
}
