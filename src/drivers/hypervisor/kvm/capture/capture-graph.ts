/**
 * The block graph of a capture, which is a view of a running guest's disks as they were at one instant
 * (docs/internals/capture.md). A copy-before-write filter goes between each disk's node and its volume, and
 * saves the old content of a block to a scratch file before the guest overwrites it. If that fails or takes
 * too long, QEMU lets the guest's write through and fails all further reads of the capture.
 */

import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { relayedNode } from '../destinations/destinations.ts';
import { io_timeout_ms } from '../disks/moving-disk.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import { diskName, diskNode, fileName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

/** The longest that a write of the guest waits for the scratch file. */
const scratch_timeout_s = 10;
const poll_ms = 10;

export interface BlockNode {
  readonly 'node-name': string;
  readonly image: { readonly 'virtual-size': number };
  readonly 'dirty-bitmaps'?: readonly { readonly name?: string; readonly recording: boolean }[];
}

export type BlockNodes = ReadonlyMap<string, BlockNode>;

export async function blockNodes(client: QmpClient): Promise<BlockNodes> {
  const all = await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms);
  return new Map((all as BlockNode[]).map((node) => [node['node-name'], node]));
}

/** The block nodes of one disk. */
export interface NodeNames {
  readonly volume: string;
  readonly scratch: string;
  readonly filter: string;
  /** The node that shows the disk's data as it was at the instant of the capture. */
  readonly view: string;
}

export function nodeNames({ disks }: GuestSpec, index: number): NodeNames {
  const disk = diskName(disks, index);
  return {
    volume: fileName(disks[index]!, index),
    scratch: `scratch-${disk}`,
    filter: `cbw-${disk}`,
    view: `view-${disk}`,
  };
}

/**
 * Creates the copy-before-write filter of a disk and its scratch node. The filter is unused until
 * {@link insertFilters} is called.
 */
export async function addFilter(client: QmpClient, guest: GuestSpec, index: number): Promise<void> {
  const { volume, scratch, filter } = nodeNames(guest, index);
  const { cache, discard } = diskNode(guest, index);
  await client.execute('blockdev-add', relayedNode(client, scratch), io_timeout_ms);
  const errors = { 'on-cbw-error': 'break-snapshot', 'cbw-timeout': scratch_timeout_s };
  const options = { driver: 'copy-before-write', file: volume, target: scratch, cache, discard, ...errors };
  await client.execute('blockdev-add', { ...options, 'node-name': filter }, io_timeout_ms);
}

/** Fixes the instant. QEMU holds back the requests of all these disks until each has its filter. */
export async function insertFilters(
  client: QmpClient,
  guest: GuestSpec,
  indexes: readonly number[],
): Promise<void> {
  const options = indexes.map((at) => ({ ...diskNode(guest, at), file: nodeNames(guest, at).filter }));
  if (options.length > 0) await client.execute('blockdev-reopen', { options }, io_timeout_ms);
}

/**
 * Creates the view node of a disk. This must follow {@link insertFilters}, because a filter that has a reader
 * allows no other writer on its volume. The view refuses writes, but it must not be read-only, because it has
 * to accept discards.
 */
export async function addView(client: QmpClient, guest: GuestSpec, index: number): Promise<void> {
  const { filter, view } = nodeNames(guest, index);
  const options = { driver: 'snapshot-access', 'node-name': view, file: filter, discard: 'unmap' };
  await client.execute('blockdev-add', options, io_timeout_ms);
}

export const export_prefix = 'capture-';

/** Deletes all exports of the capture, which disconnects their readers, and waits until they are gone. */
export async function removeExports(client: QmpClient): Promise<void> {
  const deadline_ms = steadyMs() + io_timeout_ms;
  for (;;) {
    const all = await client.execute('query-block-exports', undefined, command_timeout_ms);
    const left = (all as { id: string; 'shutting-down': boolean }[]).filter(({ id }) =>
      id.startsWith(export_prefix),
    );
    if (left.length === 0) return;
    if (steadyMs() > deadline_ms)
      throw new DriverError(
        'timeout',
        `QEMU did not close its disk exports within ${io_timeout_ms / 1000} s`,
      );
    // With an I/O thread, QEMU 10 aborts if the end of one export overlaps that of another.
    if (left.some((each) => each['shutting-down'])) await pause(poll_ms);
    else await client.execute('block-export-del', { id: left[0]!.id, mode: 'hard' }, io_timeout_ms);
  }
}

/** Removes the capture's view, filter and scratch nodes, as far as they exist. */
export async function removeFilters(client: QmpClient, guest: GuestSpec): Promise<void> {
  const nodes = await blockNodes(client);
  const remove = async (name: string): Promise<void> => {
    if (nodes.has(name)) await client.execute('blockdev-del', { 'node-name': name }, io_timeout_ms);
  };
  for (const index of guest.disks.keys()) {
    const { scratch, filter, view } = nodeNames(guest, index);
    await remove(view);
    // A guest that is switching to the other replicas of its mirrored disks has already deleted the disk's
    // block node.
    if (nodes.has(filter) && nodes.has(diskName(guest.disks, index)))
      await client.execute('blockdev-reopen', { options: [diskNode(guest, index)] }, io_timeout_ms);
    await remove(filter);
    await remove(scratch);
  }
}
