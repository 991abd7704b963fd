/**
 * Reads and writes `keeper.json`, the state that must survive the death of the keeper, the host's supervisor
 * process. Each change is written to a new file, synced and renamed, and the directory is synced, before the
 * change is announced.
 *
 * The file holds the boot number, which counts the host's boots. An unreadable file stops the keeper. Guests
 * are owned by one numbered boot of a host, so a guessed boot number that is too low could revive an old
 * ownership and let a guest run twice.
 */
import { closeSync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import { withReserve } from '../drivers/process/data-reserve.ts';
import type { KeptProcess } from '../drivers/process/types.ts';
import type { Released } from './release.ts';

export interface KeeperFile {
  readonly boot: number;
  readonly boot_id: string;
  /**
   * The cluster's floating address (the master IP) if this host may hold it, or null if it certainly does
   * not.
   */
  readonly master: MasterIpParams | null;
  /**
   * The guests that were given up for failover in this boot, each with its ownership epoch (a counter that
   * rises when the instance changes owner). It is absent if there are none.
   */
  readonly released?: Released;
}

/** @throws Error naming the file when it exists and is not what this code writes. */
export function readKeeperFile(path: string): KeeperFile | null {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  const bad = (why: string) =>
    new Error(
      `${path} ${why}; it holds the boot number, which cannot be reconstructed: restore the file, or remove this node from the cluster and join it again`,
    );
  let value: Partial<Record<keyof KeeperFile, unknown>>;
  try {
    value = JSON.parse(text) as typeof value;
  } catch {
    throw bad('is not JSON');
  }
  if (value === null || typeof value !== 'object') throw bad('is not an object');
  const { boot, boot_id, master, released } = value;
  if (!Number.isSafeInteger(boot) || (boot as number) < 1)
    throw bad(`has boot ${JSON.stringify(boot)}, expected a positive integer`);
  if (typeof boot_id !== 'string' || boot_id === '') throw bad('has no boot_id');
  if (released !== undefined && (released === null || typeof released !== 'object'))
    throw bad('has a field "released" that is not an object');
  return {
    boot: boot as number,
    boot_id,
    master: (master ?? null) as MasterIpParams | null,
    ...(released === undefined ? {} : { released: released as Released }),
  };
}

export function writeKeeperFile(path: string, file: KeeperFile): void {
  writeWhole(path, file);
}

/**
 * Writes the file without blocking. A sync on a busy disk takes seconds, and the watchdog would reset the
 * host if the keeper were blocked for that long. Calls must not overlap.
 */
export function saveKeeperFile(path: string, file: KeeperFile): Promise<void> {
  return withReserve(path, () => replaceFile(path, file));
}

async function replaceFile(path: string, file: KeeperFile): Promise<void> {
  const temporary = `${path}.new`;
  const written = await open(temporary, 'w', 0o600);
  try {
    await written.writeFile(`${JSON.stringify(file)}\n`);
    await written.sync();
  } finally {
    await written.close();
  }
  await rename(temporary, path);
  const dir = await open(dirname(path), 'r');
  try {
    await dir.sync();
  } finally {
    await dir.close();
  }
}

/**
 * Writes a small JSON file atomically and durably. It blocks, so do not use it while guests may need fencing.
 */
export function writeWhole(path: string, value: object): void {
  const temporary = `${path}.new`;
  const fd = openSync(temporary, 'w', 0o600);
  try {
    writeSync(fd, `${JSON.stringify(value)}\n`);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  renameSync(temporary, path);
  const dir = openSync(dirname(path), 'r');
  try {
    fsyncSync(dir);
  } finally {
    closeSync(dir);
  }
}

/**
 * Whether the process may run only in one numbered boot. That applies to guests, and to the programs of jobs
 * that are fenced like guests.
 */
export function isBoundToBoot(process: Pick<KeptProcess, 'name' | 'protected'>): boolean {
  return process.protected || process.name.startsWith('guest/');
}

/**
 * Returns the file with a boot number above `above` and above its own. The record of guests given up for
 * failover is cleared, as in a reboot.
 * @throws Error if one of the processes belongs to the present number
 */
export function withRaisedBoot<File extends Pick<KeeperFile, 'boot' | 'released'>>(
  file: File,
  above: number,
  processes: readonly KeptProcess[],
): File {
  const bound = processes.find(isBoundToBoot);
  if (bound !== undefined) throw new Error(`the boot number cannot change while ${bound.name} exists`);
  const boot = Math.max(file.boot, above) + 1;
  if (!Number.isSafeInteger(boot)) throw new Error(`the boot number ${above} is not an integer`);
  return { ...file, boot, released: {} };
}

/**
 * Returns the file for the current boot. Its boot number is raised if, and only if, the kernel's boot id has
 * changed. The change is durable when this returns.
 */
export function beginBoot(
  data_dir: string,
  boot_id: string,
): { readonly path: string; readonly file: KeeperFile } {
  const path = join(data_dir, 'keeper.json');
  const before = readKeeperFile(path);
  if (before !== null && before.boot_id === boot_id) return { path, file: before };
  const file = { boot: (before?.boot ?? 0) + 1, boot_id, master: before?.master ?? null };
  writeKeeperFile(path, file);
  return { path, file };
}
