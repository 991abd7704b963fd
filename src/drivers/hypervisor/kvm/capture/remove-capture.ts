/**
 * Removes the exports, block nodes and bitmaps of a capture (a point-in-time view of the guest's disks), as
 * far as they exist in QEMU. Then removes the entry `capture` from the guest's record.
 */

import { rm } from 'node:fs/promises';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { carrier, removeCarrier } from './bitmap-copy.ts';
import { blockNodes, removeExports, removeFilters } from './capture-graph.ts';
import { changes_bitmap } from './change-tracking.ts';
import { stopServer } from './nbd-server.ts';

export async function removeCapture(client: QmpClient, files: GuestFiles): Promise<void> {
  const { capture, ...record } = await needGuestRecord(files);
  if (capture === undefined) return;
  await removeExports(client);
  await removeFilters(client, record.guest);
  const nodes = await blockNodes(client);
  if (nodes.has(carrier.node)) await removeCarrier(client);
  for (const [node, { 'dirty-bitmaps': bitmaps = [] }] of nodes)
    if (bitmaps.some(({ name }) => name === changes_bitmap))
      await client.execute('block-dirty-bitmap-remove', { node, name: changes_bitmap }, command_timeout_ms);
  await stopServer(client, files);
  for (const path of capture.scratch) await rm(path, { force: true });
  await writeGuestRecord(files, record);
}
