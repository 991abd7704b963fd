/** What the applied state says about this host's replica of a DRBD disk. */

import type { StateView } from '../../../config/api.ts';
import { secondaryRefusal } from '../../../config/copies/secondary.ts';
import { readDrbdId, withReplicaOn } from '../../../config/disks/drbd.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import type { Disk, DiskMirror, Instance } from '../../../config/model.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import type { ReplicaRecord } from './decide.ts';

export interface LocalReplica {
  readonly spec: DiskSpec;
  readonly mirror: DiskMirror;
  /** Null for a new disk that a job is preparing before the disk is recorded in the Raft log. */
  readonly instance: Instance | null;
  readonly record: ReplicaRecord;
  readonly peer_node: string | null;
}

/**
 * Adds this node to the disk's `logical_id`. A node that is about to get a replica, or has lost one, is not
 * listed there, but the driver needs a DRBD minor number for it.
 */
export function localSpec(spec: DiskSpec, node_uuid: string): DiskSpec {
  return { ...spec, logical_id: withReplicaOn(spec.logical_id, node_uuid) };
}

function localReplica(
  spec: DiskSpec,
  mirror: DiskMirror,
  instance: Instance | null,
  node_uuid: string,
  refusals: Pick<ReplicaRecord, 'contested' | 'refuses_alone'> = {},
): LocalReplica | null {
  if (!mirror.nodes.includes(node_uuid)) return null;
  const peer_node = mirror.nodes.find((node) => node !== node_uuid) ?? null;
  const owner = instance?.owner.node ?? mirror.nodes[0];
  const record: ReplicaRecord = {
    part: owner === node_uuid ? 'owner' : instance?.migration?.node === node_uuid ? 'target' : 'secondary',
    migrating: instance?.migration !== undefined,
    in_sync: mirror.in_sync.includes(node_uuid),
    peer: peer_node === null ? 'none' : mirror.in_sync.includes(peer_node) ? 'in-sync' : 'out-of-sync',
    owner_failed: mirror.own_failed === true,
    ...refusals,
  };
  return { spec, mirror, instance, record, peer_node };
}

/**
 * Returns this node's replica of a disk that is in the configuration, or null if this node has no replica of
 * the disk.
 */
export function recordedReplica(
  state: Pick<StateView, 'get'>,
  disk: Disk,
  node_uuid: string,
): LocalReplica | null {
  const instance = state.get('instances', disk.instance);
  if (instance === undefined || instance.forthcoming || disk.mirror === undefined) return null;
  const spec = volumeSpec(disk, instance.name, instance.disks.indexOf(disk.uuid));
  return localReplica(spec, disk.mirror, instance, node_uuid, {
    contested: secondaryRefusal(state, instance, 'resync') !== null,
    refuses_alone: secondaryRefusal(state, instance, 'outdate') !== null,
  });
}

/**
 * Describes the replica of a disk that is not in the Raft log yet. The disk is treated as it will be
 * recorded: only its first node is in sync.
 */
export function unrecordedReplica(spec: DiskSpec, node_uuid: string): LocalReplica | null {
  const { nodes } = readDrbdId(spec.logical_id);
  return localReplica(spec, { nodes, epoch: 1, since: 1, in_sync: [nodes[0]] }, null, node_uuid);
}

/** The address that carries a node's replication traffic. */
export function replicationIp(state: Pick<StateView, 'get'>, node_uuid: string | null): string {
  const node = state.get('nodes', node_uuid ?? '');
  return node?.secondary_ip || node?.primary_ip || '';
}
