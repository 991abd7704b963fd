/**
 * QEMU keeps only the first error of a device in its `io-status`, because `cont` does not reset the status of
 * a disk that was added with `-blockdev`. A disk that was full once therefore still looks full when it fails.
 * Only an event tells the difference, and a file beside the monitor's socket keeps it for later agents.
 */
import { existsSync } from 'node:fs';
import { appendFile, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DriverError } from '../../../types.ts';
import { failed_devices_name } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

/** The wait is short, because a pause for fencing needs the same monitor. */
const error_wait_ms = 200;

export interface BlockDevice {
  /** The device's path in QEMU, which has its id in it. */
  readonly qdev?: string;
  readonly 'io-status'?: string;
}

const looksFull = (device: BlockDevice): boolean => device['io-status'] === 'nospace';
const listOf = (client: QmpClient): string => join(dirname(client.path), failed_devices_name);

/** Lists the guest's block devices, with the status `failed` for those that failed after they were full. */
export async function blockDevices(client: QmpClient): Promise<readonly BlockDevice[]> {
  const devices = (await client.execute('query-block', undefined, command_timeout_ms)) as BlockDevice[];
  if (!devices.some(looksFull) || !existsSync(listOf(client))) return devices;
  const failed = (await readFile(listOf(client), 'utf8')).split('\n');
  return devices.map((device) =>
    looksFull(device) && failed.includes(String(device.qdev)) ? { ...device, 'io-status': 'failed' } : device,
  );
}

/** Resumes a guest whose disk looks full, and records the disk if its request fails for another reason. */
export async function retryFullDisks(client: QmpClient): Promise<void> {
  const next_error = client.waitEvent('BLOCK_IO_ERROR', error_wait_ms).catch((error: unknown) => {
    if (!(error instanceof DriverError)) throw error;
  });
  await client.execute('cont', undefined, command_timeout_ms);
  const error = (await next_error)?.data;
  if (error?.['action'] !== 'stop' || error['nospace'] !== false) return;
  for (const { qdev } of (await blockDevices(client)).filter(looksFull)) {
    // The event names the top node, which may be a filter that `query-block` hides.
    const node = await client.execute('qom-get', { path: qdev, property: 'drive' }, command_timeout_ms);
    if (node === error['node-name']) await appendFile(listOf(client), `${qdev}\n`, { mode: 0o600 });
  }
}
