/**
 * A marker file beside a guest's monitor socket, which says that Skein last left the guest running. QEMU does
 * not report who paused a guest, and the agent's own memory of that is lost when it restarts. If the file
 * exists and the guest is paused, somebody else has paused it. Without the file, a pause counts as Skein's
 * own, which also covers the pauses of older releases.
 *
 * The file operations are synchronous, so that they stay in order with the commands to the monitor. That is
 * cheap, because the runtime directory is in memory.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** @param monitor the socket of any of the guest's monitors */
const markerOf = (monitor: string): string => join(dirname(monitor), 'resumed');

export const wasLeftRunning = (monitor: string): boolean => existsSync(markerOf(monitor));

export function noteLeftRunning(monitor: string): void {
  try {
    writeFileSync(markerOf(monitor), '', { mode: 0o600 });
  } catch {
    // A full runtime directory must not fail a guest's start. A later pause then counts as Skein's own.
  }
}

export function forgetLeftRunning(monitor: string): void {
  rmSync(markerOf(monitor), { force: true });
}
