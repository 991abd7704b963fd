/** Inspects the two logical volumes of a DRBD replica whose device is down, for a takeover from Ganeti. */

import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import { zeroRange } from '../block-device.ts';
import { readStatus } from '../drbd/proc-status.ts';
import { replicaOf, volumeOf, volumePathOf } from '../drbd/replica.ts';
import { createVolumeAdoption } from '../lvm/adoption.ts';
import { filesFor } from '../storage-files.ts';
import type { DiskSpec, StorageHost } from '../types.ts';
import type { FoundVolume, ReplicaMetadata } from './types.ts';

/**
 * The magic numbers of the metadata format v08. The second marks metadata whose activity log has not been
 * applied yet.
 */
const v08_magic = [0x8374_026b, 0x8374_026c];
/** DRBD's metadata flags "consistent" and "was up to date". */
const up_to_date_flags = 0b1_0001;

/** The offsets are those of the format v08, which is big-endian. */
export function parseMetadata(header: Buffer, path: string): ReplicaMetadata {
  if (header.length < 64 || !v08_magic.includes(header.readUInt32BE(60)))
    throw new DriverError('invalid', `${path} has no DRBD 8 metadata`);
  // Clear the lowest bit of a generation identifier, which only encodes the role.
  const generation = (at: number): string => (header.readBigUInt64BE(8 + at * 8) & ~1n).toString(16);
  return {
    device_mib: Math.ceil(Number(header.readBigUInt64BE(0)) / 2048),
    current: generation(0),
    bitmap: generation(1),
    history: [generation(2), generation(3)],
    up_to_date: (header.readUInt32BE(56) & up_to_date_flags) === up_to_date_flags,
  };
}

/**
 * Rejects unless the DRBD device is down and both of its volumes are unused. Resolves with the size of the
 * data volume in MiB.
 */
export async function needReplicaDown(host: StorageHost, disk: DiskSpec): Promise<number> {
  const { minor, device } = replicaOf(host, disk);
  if ((await readStatus(minor)) !== null)
    throw new DriverError(
      'failed',
      `${device} is still up`,
      `run gnt-instance deactivate-disks ${disk.instance_name}`,
    );
  const { inspect } = createVolumeAdoption();
  await inspect(volumeOf(disk, 'meta'), []);
  return await inspect(volumeOf(disk, 'data'), []);
}

export async function measureReplica(host: StorageHost, disk: DiskSpec): Promise<Required<FoundVolume>> {
  const size_mib = await needReplicaDown(host, disk);
  const path = volumePathOf(disk, 'meta');
  const header = await filesFor(path).withFile(path, 'r', (file) => file.read(512, 0));
  return { size_mib, replica: parseMetadata(header, path) };
}

/**
 * Zeroes the part of the data volume that lies beyond the DRBD device. LVM rounds a volume up to whole
 * extents, and Ganeti leaves an earlier guest's data in that part.
 */
export async function clearEnd(host: StorageHost, disk: DiskSpec): Promise<void> {
  const { size_mib, replica } = await measureReplica(host, disk);
  const from_mib = Math.max(disk.size, replica.device_mib);
  if (size_mib > from_mib)
    await zeroRange(
      volumePathOf(disk, 'data'),
      from_mib * bytes_per_mib,
      (size_mib - from_mib) * bytes_per_mib,
    );
}
