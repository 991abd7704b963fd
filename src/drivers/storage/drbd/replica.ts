/**
 * Derives this host's DRBD replica of a disk (its minor, device, port and volumes) from the disk's
 * `logical_id` and parameters.
 */

import type { Params } from '../../../config/model.ts';
import { DriverError } from '../../types.ts';
import type { ReplicatedDisk } from '../replication.ts';
import type { StorageHost } from '../types.ts';

export interface Replica {
  readonly uuid: string;
  /** The size in MiB. */
  readonly size: number;
  readonly minor: number;
  /** The name of the DRBD resource. The peer does not have to use the same one. */
  readonly resource: string;
  readonly device: string;
  readonly port: number;
  readonly secret: string;
  readonly params: Params;
}

export type VolumePart = 'data' | 'meta';

/** The volume group and name of one of the two logical volumes. They are the same on both nodes. */
export function volumeOf({ uuid, params = {} }: ReplicatedDisk, part: VolumePart): readonly [string, string] {
  const { vg, metavg, volume } = params;
  if (!vg || !volume) throw new DriverError('invalid', `disk ${uuid} lacks the parameter vg or volume`);
  return [String(part === 'meta' && metavg ? metavg : vg), `${volume}_${part}`];
}

export function volumePathOf(disk: ReplicatedDisk, part: VolumePart): string {
  return `/dev/${volumeOf(disk, part).join('/')}`;
}

export function paramsOf(host: StorageHost, disk: ReplicatedDisk): Params {
  return { ...host.diskParams('drbd'), ...disk.params };
}

/** Returns this host's replica of the disk, or null if this host is neither of the disk's two nodes. */
export function findReplica(host: StorageHost, disk: ReplicatedDisk): Replica | null {
  const [node_a, node_b, port, minor_a, minor_b, secret] = disk.logical_id;
  const side = [node_a, node_b].indexOf(host.nodeUuid() ?? '');
  if (side < 0) return null;
  const minor = side === 0 ? minor_a : minor_b;
  if (typeof minor !== 'number' || typeof port !== 'number' || typeof secret !== 'string')
    throw new DriverError('invalid', `disk ${disk.uuid} has an invalid DRBD port, minor or secret`);
  const names = { resource: `skein${minor}`, device: `/dev/drbd${minor}` };
  return { uuid: disk.uuid, size: disk.size, minor, ...names, port, secret, params: paramsOf(host, disk) };
}

export function replicaOf(host: StorageHost, disk: ReplicatedDisk): Replica {
  const replica = findReplica(host, disk);
  if (replica === null) throw new DriverError('invalid', `disk ${disk.uuid} has no replica on this node`);
  return replica;
}
