/**
 * Pure functions that find an instance's mirrored disks in the applied state, and describe them for the
 * drivers.
 */

import type { StateView } from '../../../config/api.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { secondaryLeaves } from '../../../config/ha/planned-shutdown.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Disk, DiskMirror, Instance } from '../../../config/model.ts';
import { paramsOfDisk } from '../../../config/params.ts';
import type { MirrorJob, MirrorSpec } from '../../../drivers/mirror/types.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { diskSpecs } from '../guests/guest-spec.ts';

export interface MirroredDisk {
  readonly instance: Instance;
  readonly disk: Disk;
  readonly mirror: DiskMirror;
  /** The description of this host's replica for the storage driver. */
  readonly spec: DiskSpec;
}

/**
 * Returns the instance's disks in order if Skein replicates them itself, through its disk gate process, and
 * otherwise an empty list.
 */
export function mirroredDisks(state: Pick<StateView, 'get'>, instance: Instance): readonly MirroredDisk[] {
  return usesDiskGate(instance.disk_template) ? replicatedDisks(state, instance) : [];
}

/** Returns the instance's disks that have replicas, whatever replicates them. That includes DRBD. */
export function replicatedDisks(state: Pick<StateView, 'get'>, instance: Instance): readonly MirroredDisk[] {
  return diskSpecs(state as StateView, instance).flatMap((spec) => {
    const disk = state.get('disks', spec.uuid);
    return disk?.mirror === undefined ? [] : [{ instance, disk, mirror: disk.mirror, spec }];
  });
}

/**
 * Whether the disks allow a paused guest to resume: each has a mirror job, or needs none because only one
 * replica is in sync. For a guest that has migrated here, this is false until its mirrors are set up
 * (migration-handover.ts, prepare.ts).
 */
export function writesAllCopies(
  state: Pick<StateView, 'get'>,
  instance: Instance,
  jobs: readonly MirrorJob[],
): boolean {
  return mirroredDisks(state, instance).every(({ disk, mirror }) => {
    const job = jobs.find((one) => one.disk === disk.uuid);
    return job !== undefined && (job.state !== 'none' || mirror.in_sync.length === 1);
  });
}

/**
 * Returns the node that has the other replica.
 * @throws unless the disk has replicas on `node_uuid` and on another node.
 */
export function otherNode(
  { disk, mirror }: Pick<MirroredDisk, 'disk' | 'mirror'>,
  node_uuid: string,
): string {
  const other = mirror.nodes.find((node) => node !== node_uuid);
  if (!mirror.nodes.includes(node_uuid) || other === undefined)
    throw new Error(
      `disk ${disk.uuid} has replicas on ${mirror.nodes.join(' and ')}: expected ${node_uuid} and one other node`,
    );
  return other;
}

/** Describes the disk for the mirror driver. `path` is the path of this host's replica. */
export function mirrorSpec(
  state: Pick<StateView, 'get'>,
  { instance, disk, mirror }: MirroredDisk,
  path: string,
): MirrorSpec {
  return {
    cluster: state.get('cluster', cluster_key)?.uuid ?? '',
    instance: instance.uuid,
    disk: disk.uuid,
    epoch: mirror.epoch,
    replica: mirror.nodes.find((node) => node !== instance.owner.node) ?? '-',
    size_bytes: disk.size * bytes_per_mib,
    path,
  };
}

/**
 * The limit in bytes per second for a resync of the disk, or for a comparison that a job runs; 0 means no
 * limit. Scheduled comparisons use `replica_compare_rate` instead.
 */
export function resyncRate(state: Pick<StateView, 'get'>, { disk }: MirroredDisk, node_uuid: string): number {
  return Number(paramsOfDisk(state, disk, node_uuid)['resync-rate']) * 1024;
}

/**
 * Returns whether the guest must stop writing to this disk's secondary replica, because a planned shutdown is
 * about to take away that replica's host or the cluster's quorum.
 */
export function isSecondaryLeaving(state: StateView, { instance, mirror }: MirroredDisk): boolean {
  return mirror.nodes.some((node) => node !== instance.owner.node && secondaryLeaves(state, node));
}
