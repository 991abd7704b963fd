/**
 * Which mirrored disks this host has to do with, and how its driver is told of them. Pure reads of the applied state.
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
  /** As the storage driver knows this host's copy. */
  readonly spec: DiskSpec;
}

/** Of an instance, in order; none unless its disks go through the disk gate. */
export function mirroredDisks(state: Pick<StateView, 'get'>, instance: Instance): readonly MirroredDisk[] {
  return usesDiskGate(instance.disk_template) ? replicatedDisks(state, instance) : [];
}

/** The same for every template with replicas. */
export function replicatedDisks(state: Pick<StateView, 'get'>, instance: Instance): readonly MirroredDisk[] {
  return diskSpecs(state as StateView, instance).flatMap((spec) => {
    const disk = state.get('disks', spec.uuid);
    return disk?.mirror === undefined ? [] : [{ instance, disk, mirror: disk.mirror, spec }];
  });
}

/**
 * Whether a guest that stands still may go on as far as its disks are concerned: each is written to its second copy, or need
 * not be. One that was sent here is not before somebody has seen to that (migration-handover.ts, prepare.ts).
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

/** The node that has the other copy. @throws when the configuration contradicts itself */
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

/** @param path of this host's copy */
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

/** The bytes per second at which this node resynchronizes or compares a disk; 0 means no limit. */
export function resyncRate(state: Pick<StateView, 'get'>, { disk }: MirroredDisk, node_uuid: string): number {
  return Number(paramsOfDisk(state, disk, node_uuid)['resync-rate']) * 1024;
}

/** Whether the guest must stop writing to this disk's secondary replica, because of a planned shutdown. */
export function isSecondaryLeaving(state: StateView, { instance, mirror }: MirroredDisk): boolean {
  return mirror.nodes.some((node) => node !== instance.owner.node && secondaryLeaves(state, node));
}
