/**
 * Sends a guest's flushes to the disk gate, the local process that forwards the writes of mirrored disks to
 * the other replica. QEMU's mirror job does not pass flushes on (docs/internals/mirror.md, "The fast path").
 * The filter `blklogwrites` passes every request on to the disk, and also flushes a second node, its log.
 * That node is a connection to the gate. The gate needs no log entries, so a `blkdebug` node drops them on
 * the way.
 *
 *     device ── mirror job ── blklogwrites ── disk
 *                                  └── blkdebug ── gate
 */
import type { BlockOptions } from '../../../storage/without-fua.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { deviceId } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

interface BlockDevice {
  readonly qdev?: string;
  readonly inserted?: { readonly 'node-name': string };
}

/**
 * `blkdebug` ends a request with the negated `errno` of its rule, and QEMU takes a positive result for
 * success. That is not documented, so the filter is used only with a QEMU that has passed mirror-probe.ts.
 * The rule for flushes only saves a duplicate, because QEMU then flushes the node's child in any case.
 */
const drop_writes = ['write', 'write-zeroes', 'flush'].map((iotype) => ({
  event: 'none',
  iotype,
  errno: -1,
  immediately: true,
}));

export const flushFilterName = (disk_node: string): string => `flush-${disk_node}`;

/**
 * Returns the block options of the flush filter.
 * @param gate The options of the NBD node that receives the flushes.
 * @param discards Whether the mirror job may pass discards on. The job drops discards for both replicas
 * unless its source node, which is this filter, accepts them.
 */
export const flushFilter = (disk_node: string, gate: BlockOptions, discards: boolean): BlockOptions => ({
  driver: 'blklogwrites',
  'node-name': flushFilterName(disk_node),
  file: disk_node,
  discard: discards ? 'unmap' : 'ignore',
  // Never update the log's superblock, because each update would flush the log.
  'log-super-update-interval': Number.MAX_SAFE_INTEGER,
  log: { driver: 'blkdebug', 'inject-error': drop_writes, image: gate },
});

/**
 * Returns the options of a node that takes the flush filter's place and name when flushes are not forwarded.
 * Its only purpose is to make the mirror job drop discards.
 */
export const discardBarrier = (disk_node: string): BlockOptions => ({
  driver: 'raw',
  'node-name': flushFilterName(disk_node),
  file: disk_node,
  discard: 'ignore',
});

/**
 * Attaches a disk's device to the node `to`, unless the guest has released the device. No mirror job may be
 * running. The device is recognized both by its ID and by its node, because the writes of a device that was
 * missed would bypass the next mirror job.
 */
export async function moveDevice(client: QmpClient, disk_node: string, to: string): Promise<void> {
  const devices = (await client.execute('query-block', undefined, command_timeout_ms)) as BlockDevice[];
  for (const { qdev = '', inserted } of devices) {
    const node = inserted?.['node-name'];
    const is_this_disk = node === disk_node || qdev.split('/').includes(deviceId(disk_node));
    if (!is_this_disk || node === to) continue;
    const path = qdev.startsWith('/') ? qdev : `/machine/peripheral/${qdev}`;
    await client.execute('qom-set', { path, property: 'drive', value: to }, command_timeout_ms);
  }
}

export async function removeFlushFilter(client: QmpClient, disk_node: string): Promise<void> {
  await moveDevice(client, disk_node, disk_node);
  await client.execute('blockdev-del', { 'node-name': flushFilterName(disk_node) }, command_timeout_ms);
}
