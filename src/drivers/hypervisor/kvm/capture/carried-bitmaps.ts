/**
 * Carries a guest's dirty bitmaps over from one QEMU process to the next (docs/internals/capture.md). Before
 * the next process can write, it starts a "sequel" bitmap that is named after a token. The carried changes
 * are valid only together with that bitmap.
 */

import { io_timeout_ms } from '../disks/moving-disk.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, type Talk } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { carrier, exportEmptyCarrier, markRanges, readBitmap, removeCarrier } from './bitmap-copy.ts';
import { blockNodes, nodeNames } from './capture-graph.ts';
import { type Carried, type CarriedVolume, readCarried, union, writeCarried } from './carried-files.ts';
import { action, recordingBitmaps, type TrackedVolume, volumeSuffix } from './change-tracking.ts';
import { removeServerFiles, startServer } from './nbd-server.ts';
import { removeCapture } from './remove-capture.ts';

/**
 * The name prefix of sequel bitmaps. It cannot collide with the bitmaps of backups, which are named after a
 * backup series, because the name of a series never contains `+`.
 */
const sequel_prefix = '+sequel/';

const sequelName = (token: string, volume: TrackedVolume): string =>
  `${sequel_prefix}${token}${volumeSuffix(volume)}`;

async function volumesOf(client: QmpClient, files: GuestFiles): Promise<readonly TrackedVolume[]> {
  const { guest } = await needGuestRecord(files);
  const nodes = await blockNodes(client);
  return guest.disks.flatMap(({ uuid }, index) => {
    const node = nodes.get(nodeNames(guest, index).volume);
    return node ? [{ uuid, node }] : [];
  });
}

/**
 * Returns the carried bitmaps of a volume, provided that this QEMU process has recorded every write since
 * they were saved. Otherwise the result is empty.
 */
function continued(carried: Carried | null, volume: TrackedVolume): CarriedVolume['bitmaps'] {
  if (carried === null || !recordingBitmaps(volume).includes(sequelName(carried.token, volume))) return {};
  const found = carried.volumes.find(({ uuid }) => uuid === volume.uuid);
  return found?.size_bytes === volume.node.image['virtual-size'] ? found.bitmaps : {};
}

/** Starts the sequel bitmap on each volume. The QEMU process must not have written to its disks yet. */
export async function beginSequel(client: QmpClient, files: GuestFiles, token: string): Promise<void> {
  for (const volume of await volumesOf(client, files)) {
    const bitmap = { node: volume.node['node-name'], name: sequelName(token, volume) };
    if (!recordingBitmaps(volume).includes(bitmap.name))
      await client.execute('block-dirty-bitmap-add', bitmap, command_timeout_ms);
  }
}

async function readVolume(
  client: QmpClient,
  files: GuestFiles,
  volume: TrackedVolume,
  carried: Carried | null,
  signal: AbortSignal,
): Promise<CarriedVolume> {
  const { uuid, node } = volume;
  const suffix = volumeSuffix(volume);
  const bitmaps: CarriedVolume['bitmaps'] = {};
  const earlier = Object.entries(continued(carried, volume));
  if (earlier.length > 0) {
    const since = await readBitmap(client, files, node, sequelName(carried!.token, volume), signal);
    for (const [key, ranges] of earlier) bitmaps[key] = union(ranges, since);
  }
  for (const name of recordingBitmaps(volume))
    if (name.endsWith(suffix) && !name.startsWith(sequel_prefix))
      bitmaps[name.slice(0, -suffix.length)] = await readBitmap(client, files, node, name, signal);
  return { uuid, size_bytes: node.image['virtual-size'], bitmaps };
}

/** Reads all bitmaps of a guest that is paused. */
export async function collectBitmaps(
  client: QmpClient,
  files: GuestFiles,
  signal: AbortSignal,
): Promise<CarriedVolume[]> {
  const record = await needGuestRecord(files);
  if (record.capture || record.moves) throw new Error('its disks are being read or converted');
  const carried = await readCarried(files);
  const volumes: CarriedVolume[] = [];
  signal.throwIfAborted();
  // Note a capture (a point-in-time view of the disks) in the guest's record. If this agent dies, the next
  // agent then removes the NBD server and the block nodes that are created here.
  await writeGuestRecord(files, { ...record, capture: { scratch: [] } });
  try {
    await removeServerFiles(files);
    await startServer(client, files, record.guest);
    for (const volume of await volumesOf(client, files))
      volumes.push(await readVolume(client, files, volume, carried, signal));
  } finally {
    await removeCapture(client, files);
  }
  // The TPM runs as a separate process, which may write while the guest is paused. Its whole disk therefore
  // counts as changed.
  const tpm = record.guest.disks.find(({ role }) => role === 'tpm');
  for (const { uuid, size_bytes, bitmaps } of volumes)
    if (uuid === tpm?.uuid) for (const key of Object.keys(bitmaps)) bitmaps[key] = [[0, size_bytes]];
  return volumes;
}

/** Turns the carried bitmaps into ordinary ones. The NBD server of a capture must be running. */
export async function adoptBitmaps(talk: Talk, files: GuestFiles): Promise<void> {
  const carried = await readCarried(files);
  if (carried === null) return;
  for (const volume of await talk((client) => volumesOf(client, files))) {
    const node = volume.node['node-name'];
    const sequel = sequelName(carried.token, volume);
    for (const [key, ranges] of Object.entries(continued(carried, volume))) {
      const name = `${key}${volumeSuffix(volume)}`;
      if (recordingBitmaps(volume).includes(name)) continue;
      await markRanges(await talk((client) => exportEmptyCarrier(client, files, volume.node)), ranges);
      // One transaction, so that the name never exists with only a part of the changes.
      const actions = [
        action('add', { node, name }),
        action('merge', { node, target: name, bitmaps: [sequel, carrier] }),
      ];
      await talk((client) => client.execute('transaction', { actions }, io_timeout_ms));
      await talk(removeCarrier);
    }
    if (recordingBitmaps(volume).includes(sequel))
      await talk((client) =>
        client.execute('block-dirty-bitmap-remove', { node, name: sequel }, command_timeout_ms),
      );
  }
  await writeCarried(files, new Uint8Array());
}
