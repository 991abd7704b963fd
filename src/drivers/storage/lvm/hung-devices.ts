/**
 * Finds the block devices that LVM waits for. Every LVM command reads all devices, so one that hangs would
 * block every volume group of the host. The read of a killed command stays pending, which shows the device.
 */
import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const sysfs = '/sys/class/block';
const sample_ms = 1_000;

/** The progress of each hung device when it was found. All LVM drivers of the host share this. */
const hung = new Map<string, string>();

/** Returns the numbers of completed reads and writes, or null if no request is pending. */
async function progressOf(name: string): Promise<string | null> {
  const stat = await readFile(`${sysfs}/${name}/stat`, 'latin1').catch(() => '');
  const [reads, , , , writes, , , , in_flight] = stat.trim().split(/\s+/);
  return Number(in_flight) > 0 ? `${reads} ${writes}` : null;
}

/** Call it after a command has timed out. */
export async function findHungDevices(): Promise<void> {
  const waiting = new Map<string, string>();
  for (const name of await readdir(sysfs).catch(() => [])) {
    const progress = await progressOf(name);
    if (progress !== null) waiting.set(name, progress);
  }
  if (waiting.size > 0) await sleep(sample_ms);
  for (const [name, progress] of waiting) hung.set(name, progress);
}

/** Returns the kernel's names of the devices that have completed no request since they were found. */
export async function hungDevices(): Promise<readonly string[]> {
  for (const [name, progress] of hung) if ((await progressOf(name)) !== progress) hung.delete(name);
  return [...hung.keys()];
}
