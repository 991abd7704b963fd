/**
 * One keeper a data directory: two would each believe that the other's guests do not exist. A file with the process id,
 * its start time and the kernel's boot, so that the file of a dead keeper stops nobody: not when its id was given out
 * again, nor when a host that boots the same way each time gave it to the next one at the same time.
 */
import { linkSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { readBootId } from './boot-clock.ts';
import { isRunning, procStat } from './proc-stat.ts';

/** @returns gives the lock back. @throws Error naming the keeper that holds it. */
export function takeKeeperLock(path: string): () => void {
  // The kernel's own, also where a file stands for a lab host's power: it is processes that are looked for.
  const boot_id = readBootId({});
  const mine = `${process.pid} ${procStat(process.pid)?.start_ticks ?? 0} ${boot_id}\n`;
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, mine, { mode: 0o600 });
  try {
    for (let attempt = 0; ; attempt += 1) {
      try {
        linkSync(temporary, path); // fails when the file exists: exactly one of two wins
        break;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EEXIST' || attempt === 3) throw error;
      }
      const [pid, start_ticks, held_in = boot_id] = readFileSync(path, 'latin1').trim().split(' ');
      if (held_in === boot_id && isRunning(Number(pid), Number(start_ticks)))
        throw new Error(`keeper ${pid} already serves this data directory (${path})`);
      rmSync(path, { force: true });
    }
  } finally {
    rmSync(temporary, { force: true });
  }
  return () => {
    if (readFileSync(path, 'latin1') === mine) rmSync(path, { force: true });
  };
}
