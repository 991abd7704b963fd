/**
 * Provides what the serial console needs from a guest besides its socket: the output so far, and whether the
 * guest was started paused and is waiting to run.
 */
import { open, writeFile } from 'node:fs/promises';
import { type GuestFiles, readGuestRecord } from './guest-directory.ts';
import { queryStatus } from './guest-monitor.ts';
import type { QmpClient } from './qmp.ts';

const status_timeout_ms = 2_000;
const last_words_bytes = 16 * 1024;

async function tail(path: string, max_bytes: number): Promise<Buffer> {
  try {
    const file = await open(path);
    try {
      const { size } = await file.stat();
      const length = Math.min(size, max_bytes);
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, size - length);
      return buffer.subarray(0, bytesRead);
    } finally {
      await file.close();
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0);
    throw error;
  }
}

/** The end of what a guest has written to its serial port on this host, across one rotation of the log. */
export async function readConsoleLog(
  { console_log }: Pick<GuestFiles, 'console_log'>,
  max_bytes: number,
): Promise<Uint8Array> {
  const recent = await tail(console_log, max_bytes);
  return Buffer.concat([await tail(`${console_log}.1`, max_bytes - recent.length), recent]);
}

const lastWordsFile = ({ console_log }: GuestFiles): string => `${console_log}.last`;

/**
 * Saves the end of the console log to a separate file. Call it before a new process starts, whose output
 * would otherwise bury the messages of a crash.
 */
export async function keepLastWords(files: GuestFiles): Promise<void> {
  const words = await readConsoleLog(files, last_words_bytes);
  // A full runtime directory must not fail a guest's start.
  if (words.length > 0) await writeFile(lastWordsFile(files), words, { mode: 0o600 }).catch(() => undefined);
}

export function readLastWords(files: GuestFiles, has_process: boolean): Promise<Uint8Array> {
  return has_process ? tail(lastWordsFile(files), last_words_bytes) : readConsoleLog(files, last_words_bytes);
}

/**
 * Returns whether a guest was started paused and has never run. A guest that was paused by fencing or by a
 * migration does not count.
 */
export async function isStartedPaused(client: QmpClient, files: GuestFiles): Promise<boolean> {
  const record = await readGuestRecord(files);
  if (record?.paused !== true || record.incoming) return false;
  return (await queryStatus(client, status_timeout_ms)) === 'prelaunch';
}
