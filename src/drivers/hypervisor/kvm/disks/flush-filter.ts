/**
 * Sends a guest's flushes to the disk gate, the local process that forwards the writes of mirrored disks to
 * the other replica. QEMU's mirror job does not pass flushes on (docs/internals/mirror.md, "The fast path").
 * The filter `blklogwrites` passes every request on to the disk, and also flushes a second node, its log.
 * That node is a connection to the gate. The gate needs no log entries, so a `blkdebug` node drops them on
 * the way.
 *
 * There are two such filters, so that both replicas sync at the same time. A flush takes these steps:
 *
 *     device ── mirror job ── raw ── blklogwrites ── blklogwrites ── 2. the disk is synced
 *                                         │               └───────── 3. the gate waits for the secondary
 *                                         └───────────────────────── 1. the gate starts the secondary's sync
 */
import { steadyMs } from '../../../process/steady-clock.ts';
import type { BlockOptions } from '../../../storage/without-fua.ts';
import { DriverError } from '../../../types.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import { deviceId } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

interface BlockDevice {
  readonly qdev?: string;
  readonly inserted?: { readonly 'node-name': string };
}

/**
 * `blkdebug` ends a request with the negated `errno` of its rule, and QEMU takes a positive result for
 * success. That is not documented, so the filter is used only with a QEMU that has passed mirror-probe.ts.
 */
const drop_writes = ['write', 'write-zeroes'].map((iotype) => ({
  event: 'none',
  iotype,
  errno: -1,
  immediately: true,
}));

export const flushFilterName = (disk_node: string): string => `flush-${disk_node}`;

/** The name of the lower filter, whose flushes wait for the secondary replica. */
export const waitingFilterName = (disk_node: string): string => `wait-${disk_node}`;

/** The options of the NBD nodes that connect the filters to the gate. */
export interface FlushGates {
  readonly flushes: BlockOptions;
  readonly announcements?: BlockOptions;
}

const forwarding = (file: BlockOptions | string, gate: BlockOptions): BlockOptions => ({
  driver: 'blklogwrites',
  file,
  discard: 'unmap',
  // This skips only the driver's own flush of its two children, which QEMU would then flush a second time.
  // The disk's node exists already, so it does not inherit the option.
  cache: { 'no-flush': true },
  // Never update the log's superblock, because each update would flush the log.
  'log-super-update-interval': Number.MAX_SAFE_INTEGER,
  log: { driver: 'blkdebug', 'inject-error': drop_writes, image: gate },
});

/**
 * Creates the nodes between a mirror job and its disk. The `raw` node at the top turns a FUA write into a
 * flush even while no job runs, whereas QEMU 10 drops the flag at a node with `no-flush`.
 * @param gates It is null if flushes are not forwarded.
 * @param discards Whether the mirror job may pass discards on. The job drops discards for both replicas
 * unless its source node accepts them.
 */
export async function addFlushFilter(
  client: QmpClient,
  disk_node: string,
  gates: FlushGates | null,
  discards: boolean,
): Promise<void> {
  let file: BlockOptions | string = disk_node;
  if (gates) file = { ...forwarding(file, gates.flushes), 'node-name': waitingFilterName(disk_node) };
  if (gates?.announcements) file = forwarding(file, gates.announcements);
  const top = { driver: 'raw', 'node-name': flushFilterName(disk_node), file };
  await client.execute(
    'blockdev-add',
    { ...top, discard: discards ? 'unmap' : 'ignore' },
    command_timeout_ms,
  );
  if (gates) await flushDiskFirst(client, disk_node);
}

/**
 * Puts step 2 before step 3. QEMU first flushes the child that was attached last, which is a new filter's
 * log. A `block-stream` job attaches the disk again, because it inserts a node above it. It ends at once,
 * since a raw disk has no backing file. Only the speed depends on this, so QEMU may refuse the job. It does
 * that during a backup, whose end has the same effect.
 */
async function flushDiskFirst(client: QmpClient, disk_node: string): Promise<void> {
  const id = `order-${disk_node}`;
  const job = { 'job-id': id, device: disk_node };
  if (!(await isAccepted(client.execute('block-stream', job, command_timeout_ms)))) return;
  for (const deadline_ms = steadyMs() + command_timeout_ms; steadyMs() < deadline_ms; await pause(1)) {
    const jobs = (await client.execute('query-jobs', undefined, command_timeout_ms)) as { id: string }[];
    if (jobs.every((each) => each.id !== id)) return;
  }
  throw new DriverError('timeout', `the block job ${id} did not end within ${command_timeout_ms / 1000} s`);
}

/**
 * Resolves with false if QEMU rejects the command. Some distributions build QEMU without a needed driver, and
 * another version may reject an option.
 */
export const isAccepted = (request: Promise<unknown>): Promise<boolean> =>
  request.then(
    () => true,
    (error: unknown) =>
      error instanceof DriverError && error.code === 'failed' ? false : Promise.reject(error),
  );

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
