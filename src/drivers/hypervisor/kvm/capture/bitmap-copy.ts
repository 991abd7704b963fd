/**
 * Copies dirty bitmaps out of QEMU and into it, through the NBD server that serves point-in-time views of a
 * guest's disks ("captures"). Raw disks cannot store a bitmap, so the bitmap passes through the "carrier", a
 * block node without data. No volume is opened, read or activated for the copy.
 */

import { DiskReader } from '../../../nbd/disk-reader.ts';
import { NbdConnection, type NbdExport } from '../../../nbd/nbd-connection.ts';
import { type ChangedRange, max_changed_ranges } from '../../capture-types.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { addExport } from './capture-exports.ts';
import { type BlockNode, removeExports } from './capture-graph.ts';

export const carrier = { node: 'bitmap-carrier', name: 'copy' } as const;

const mark_bytes = 1 << 30;
const marks_in_flight = 64;

async function addCarrier(client: QmpClient, { image }: BlockNode, disabled: boolean): Promise<void> {
  const options = {
    driver: 'null-co',
    'node-name': carrier.node,
    size: image['virtual-size'],
    discard: 'unmap',
  };
  await client.execute('blockdev-add', options, command_timeout_ms);
  await client.execute('block-dirty-bitmap-add', { ...carrier, disabled }, command_timeout_ms);
}

export async function removeCarrier(client: QmpClient): Promise<void> {
  await removeExports(client);
  await client.execute('blockdev-del', { 'node-name': carrier.node }, command_timeout_ms);
}

export async function readBitmap(
  client: QmpClient,
  files: GuestFiles,
  volume: BlockNode,
  name: string,
  signal: AbortSignal,
): Promise<ChangedRange[]> {
  signal.throwIfAborted();
  await addCarrier(client, volume, true);
  const merge = { node: carrier.node, target: carrier.name, bitmaps: [{ node: volume['node-name'], name }] };
  await client.execute('block-dirty-bitmap-merge', merge, command_timeout_ms);
  const served = await addExport(client, files, carrier.node, { bitmaps: [carrier] });
  const reader = await DiskReader.open(served, { changes: carrier.name, signal });
  const ranges: ChangedRange[] = [];
  try {
    for await (const { offset, length } of reader.wanted({ offset: 0, length: reader.size_bytes }))
      if (ranges.push([offset, length]) > max_changed_ranges)
        throw new Error('the changes are too scattered');
  } finally {
    reader.close();
  }
  await removeCarrier(client);
  return ranges;
}

export async function exportEmptyCarrier(
  client: QmpClient,
  files: GuestFiles,
  volume: BlockNode,
): Promise<NbdExport> {
  await addCarrier(client, volume, false);
  return await addExport(client, files, carrier.node, { writable: true });
}

/** Sets the ranges in the carrier's bitmap. QEMU would ignore a trim of this node, so they are zeroed. */
export async function markRanges(served: NbdExport, ranges: readonly ChangedRange[]): Promise<void> {
  const connection = await NbdConnection.open(served, { timeout_ms: 60_000 });
  async function mark([first, length]: ChangedRange): Promise<void> {
    for (let done = 0; done < length; done += mark_bytes)
      await connection.writeZeroes({ offset: first + done, length: Math.min(mark_bytes, length - done) });
  }
  try {
    for (let at = 0; at < ranges.length; at += marks_in_flight)
      await Promise.all(ranges.slice(at, at + marks_in_flight).map(mark));
  } finally {
    connection.close();
  }
}
