/**
 * Creates the NBD exports of a capture, which is a view of a running guest's disks as they were at one
 * instant. That instant must already have been fixed.
 */

import { randomBytes } from 'node:crypto';
import { cluster_bytes, dropped_bitmap } from '../../../nbd/disk-reader.ts';
import type { NbdExport } from '../../../nbd/nbd-connection.ts';
import type { CaptureExport } from '../../capture-types.ts';
import type { GuestSpec } from '../../types.ts';
import { io_timeout_ms } from '../disks/moving-disk.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { addView, export_prefix, nodeNames } from './capture-graph.ts';
import { changes_bitmap } from './change-tracking.ts';
import type { ViewExports } from './drop-unneeded.ts';
import { captureSocket } from './nbd-server.ts';

/** One disk of a capture. */
export interface CapturedVolume {
  readonly guest: GuestSpec;
  readonly index: number;
  /** True if the disk's volume has the bitmap {@link changes_bitmap}. */
  readonly is_tracked: boolean;
}

export async function addExport(
  client: QmpClient,
  files: GuestFiles,
  node: string,
  options: { readonly writable?: boolean; readonly bitmaps?: readonly object[] },
): Promise<NbdExport> {
  // The name is random, so that a reader of an earlier capture cannot reconnect to this capture.
  const name = `${export_prefix}${randomBytes(6).toString('hex')}`;
  const target = { type: 'nbd', id: name, name, 'node-name': node };
  await client.execute('block-export-add', { ...target, ...options }, io_timeout_ms);
  return { socket: captureSocket(files), name };
}

const changesOf = ({ guest, index, is_tracked }: CapturedVolume): readonly object[] =>
  is_tracked ? [{ node: nodeNames(guest, index).volume, name: changes_bitmap }] : [];

/**
 * Creates and exports the view of a writable disk, which shows the data of the instant. A bitmap on the view
 * records which clusters are discarded as unneeded, until {@link exportDisk} is called.
 */
export async function exportView(
  client: QmpClient,
  files: GuestFiles,
  disk: CapturedVolume,
): Promise<ViewExports> {
  const { view, scratch } = nodeNames(disk.guest, disk.index);
  await addView(client, disk.guest, disk.index);
  const bitmap = { node: view, name: dropped_bitmap, granularity: cluster_bytes };
  await client.execute('block-dirty-bitmap-add', bitmap, command_timeout_ms);
  return {
    view: await addExport(client, files, view, { writable: true, bitmaps: changesOf(disk) }),
    scratch: await addExport(client, files, scratch, {}),
    changes: disk.is_tracked ? changes_bitmap : undefined,
  };
}

/** Creates the export from which the capture's reader reads the disk. */
export async function exportDisk(
  client: QmpClient,
  files: GuestFiles,
  disk: CapturedVolume,
): Promise<CaptureExport> {
  const { uuid, mode } = disk.guest.disks[disk.index]!;
  const { volume, view } = nodeNames(disk.guest, disk.index);
  const common = { disk: uuid, ...(disk.is_tracked && { bitmap: changes_bitmap }) };
  if (mode !== 'rw')
    return { ...common, ...(await addExport(client, files, volume, { bitmaps: changesOf(disk) })) };
  // Stop recording discards. If the reader releases a cluster later and reads it again, that read must fail.
  // The cluster must not appear in this bitmap, where it would be taken for zeros.
  const dropped = { node: view, name: dropped_bitmap };
  await client.execute('block-dirty-bitmap-disable', dropped, command_timeout_ms);
  const options = { writable: true, bitmaps: [dropped, ...changesOf(disk)] };
  return { ...common, ...(await addExport(client, files, view, options)), is_view: true };
}
