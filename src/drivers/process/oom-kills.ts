/**
 * Searches the kernel's log for whether the OOM killer has ended a process. Guests have no memory cgroup that
 * would record that.
 */
import { closeSync, constants, openSync, readSync } from 'node:fs';
import { uptime } from 'node:os';

/**
 * The oldest record of the kernel's log that counts. An older record may be about an earlier process with the
 * same ID.
 */
const max_age_s = 3600;
const max_records = 100_000;
const max_record_bytes = 8192;

/**
 * @param record as /dev/kmsg gives it: priority, sequence number, microseconds since the boot, flags and text
 */
export function isOomKill(record: string, pid: number, uptime_s: number): boolean {
  // Only the kernel can log with a priority below 8.
  const [, time_us, victim] = /^[0-7],\d+,(\d+),[^;]*;.*: Killed process (\d+) \(/.exec(record) ?? [];
  return Number(victim) === pid && uptime_s - Number(time_us) / 1e6 < max_age_s;
}

/**
 * Returns whether the kernel's log shows that the OOM killer has ended this process. It never waits, and
 * returns false if the log cannot be read.
 */
export function wasKilledForMemory(pid: number): boolean {
  const buffer = Buffer.alloc(max_record_bytes);
  const uptime_s = uptime();
  let fd: number | undefined;
  try {
    fd = openSync('/dev/kmsg', constants.O_RDONLY | constants.O_NONBLOCK);
    for (let count = 0; count < max_records; count++) {
      const length = readSync(fd, buffer);
      if (length === 0) break;
      if (isOomKill(buffer.toString('latin1', 0, length), pid, uptime_s)) return true;
    }
  } catch {
    // The end of the log is an error too (EAGAIN).
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
  return false;
}
