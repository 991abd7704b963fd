/**
 * A file beside a guest's monitor which says that Skein last left the guest running. QEMU does not tell who
 * has paused a guest, and an agent's memory of that ends with the agent. If the file exists and the guest is
 * paused, somebody else has paused it. Without the file the pause counts as Skein's own, which includes the
 * pauses of older releases.
 *
 * The calls are synchronous, so that they keep their order with the commands to the monitor. The runtime
 * directory is in memory.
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
