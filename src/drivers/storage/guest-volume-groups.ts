/**
 * Finds and deactivates the logical volumes inside guests' disks. A guest's disk may hold a volume group,
 * which the host's LVM activates when the device appears. The host could then write to the disk, and could
 * not detach it.
 */
import { readdir, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';

const sysfs = '/sys/class/block';

// A device can disappear while it is read.
const namesIn = (path: string): Promise<string[]> => readdir(`${sysfs}/${path}`).catch(() => []);
const textOf = async (path: string): Promise<string> =>
  (await readFile(`${sysfs}/${path}`, 'utf8').catch(() => '')).trim();

/**
 * Returns the active logical volumes on a device or its partitions. Each volume is listed before the volumes
 * that it is built on.
 */
export async function activeVolumesOn(device: string): Promise<readonly string[]> {
  const partitions = (await namesIn(device)).filter((name) => name.startsWith(device));
  const found: string[] = [];
  for (const above of [...partitions, ...(await namesIn(`${device}/holders`))]) {
    found.push(...(await activeVolumesOn(above)));
    if ((await textOf(`${above}/dm/uuid`)).startsWith('LVM-')) found.push(await textOf(`${above}/dm/name`));
  }
  return [...new Set(found)];
}

/** @param node the path of a device without symbolic links, or '' */
export const hasActiveVolumes = async (node: string): Promise<boolean> =>
  node !== '' && (await activeVolumesOn(basename(node))).length > 0;

/**
 * Deactivates the logical volumes on a guest's disk. It uses `dmsetup` instead of LVM, because the guest's
 * volume group may have the same name as a group of the host. A volume that cannot be removed, such as a
 * mounted one, is left active and never keeps a guest from starting.
 */
export async function deactivateGuestVolumes(node: string): Promise<void> {
  for (const name of await activeVolumesOn(basename(node)))
    await runCommand(['dmsetup', 'remove', '--', name], { timeout_ms: 5_000 }).catch((error: unknown) => {
      if (!(error instanceof DriverError)) throw error;
    });
}

/**
 * Returns the active logical volumes on RBD and DRBD devices, which are nearly always the disks of guests.
 */
export async function activeVolumesOfGuests(): Promise<readonly string[]> {
  const devices = (await namesIn('')).filter((name) => /^d?rbd\d+$/.test(name));
  return (await Promise.all(devices.map(activeVolumesOn))).flat();
}
