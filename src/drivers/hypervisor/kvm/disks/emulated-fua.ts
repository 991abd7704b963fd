/**
 * Makes QEMU turn each FUA (force unit access) write to a guest's disk into a write and a flush.
 * storage/without-fua.ts has the reason.
 *
 * A `raw` node decides whether it passes FUA on when it is opened, and keeps that decision when its child
 * changes. The disk's node is therefore opened on a node of QEMU's `quorum` driver, which does not support
 * FUA, and is moved to its volume before the guest runs. The quorum node cannot stay, because it can neither
 * discard nor grow. It opens the volume a second time, because it allows no other writer on its child, and
 * QEMU closes both when the disk's node has left them.
 */
import { isDiskUri } from '../../../storage/uri/disk-uri.ts';
import { type BlockOptions, withoutFua } from '../../../storage/without-fua.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { diskName, diskNode, diskParts } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

type Guest = Pick<GuestSpec, 'hvparams' | 'disks' | 'protected'>;

/** QEMU flushes a node before it reopens it, and takes the image's lock. */
const reopen_timeout_ms = 60_000;

const quorumName = (guest: Guest, index: number): string => `opening-${diskName(guest.disks, index)}`;

/**
 * Returns whether the disk is a writable file or block device. Disks given by URI are excluded, because
 * QEMU's drivers for Ceph and Gluster take no FUA flag.
 */
export const isWritableFile = ({ path, mode }: GuestDisk): boolean => mode === 'rw' && !isDiskUri(path);

/** The options with which a disk's node is created. {@link moveToVolumes} must follow. */
export function openingNode(guest: Guest, index: number, emulates_fua: boolean): BlockOptions {
  const { file, node } = diskParts(guest, index);
  if (!emulates_fua || !isWritableFile(guest.disks[index]!)) return node;
  const { 'node-name': _taken, ...volume } = file;
  return { ...node, file: withoutFua(quorumName(guest, index), { ...volume, locking: 'off' }) };
}

/** Moves each disk node that is still on its temporary quorum node to its volume. It is safe to repeat. */
export async function moveToVolumes(client: QmpClient, guest: Guest): Promise<void> {
  if (!guest.disks.some(isWritableFile)) return;
  const nodes = await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms);
  const names = new Set((nodes as { readonly 'node-name': string }[]).map((node) => node['node-name']));
  const options = guest.disks.flatMap((_disk, index) =>
    names.has(quorumName(guest, index)) ? [diskNode(guest, index)] : [],
  );
  if (options.length > 0) await client.execute('blockdev-reopen', { options }, reopen_timeout_ms);
}

/**
 * Returns whether the error means that QEMU has no `quorum` driver. Some distributions build QEMU without it.
 */
export const lacksQuorum = (error: unknown): boolean =>
  error instanceof Error && /Driver 'quorum' is not whitelisted|Unknown driver 'quorum'/.test(error.message);
