/**
 * Allows only one keeper (the supervisor process that starts the guests) for each data directory, because two
 * would not know of each other's guests.
 *
 * The lock file holds the pid, the process's start time and the kernel's boot id, so that a stale file never
 * blocks a new keeper. The start time detects a reused pid. The boot id is needed because a host may give out
 * the same pid at the same moment of every boot.
 */
import { linkSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { readBootId } from './boot-clock.ts';
import { isRunning, procStat } from './proc-stat.ts';

/**
 * @returns a function that releases the lock
 * @throws Error that names the keeper that holds the lock
 */
export function takeKeeperLock(path: string): () => void {
  // Pids belong to the real kernel, so the simulated boot id of a test host is ignored here.
  const boot_id = readBootId({});
  const mine = `${process.pid} ${procStat(process.pid)?.start_ticks ?? 0} ${boot_id}\n`;
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, mine, { mode: 0o600 });
  try {
    for (let attempt = 0; ; attempt += 1) {
      try {
        linkSync(temporary, path); // This fails if the file exists, so only one keeper creates it.
        break;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EEXIST' || attempt === 3) throw error;
      }
      const holder = readHolder(path);
      if (holder === null) continue;
      const [pid, start_ticks, held_in = boot_id] = holder.trim().split(' ');
      if (held_in === boot_id && isRunning(Number(pid), Number(start_ticks)))
        throw new Error(`keeper ${pid} already serves this data directory (${path})`);
      removeStale(path, holder);
    }
  } finally {
    rmSync(temporary, { force: true });
  }
  return () => {
    if (readFileSync(path, 'latin1') === mine) rmSync(path, { force: true });
  };
}

/**
 * Another keeper may have replaced the stale file since it was read, so it is compared and removed under a
 * second lock. If a keeper dies while it holds that lock, the next one removes it in the same way.
 */
function removeStale(path: string, holder: string): void {
  const unlock = takeKeeperLock(`${path}.removal`);
  try {
    if (readHolder(path) === holder) rmSync(path, { force: true });
  } finally {
    unlock();
  }
}

/** Returns null if the file has been removed. */
function readHolder(path: string): string | null {
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
