/**
 * Opens and deletes the volumes of a snapshot on this host, whether they are copies or the storage's own
 * snapshots.
 */

import type { StateView } from '../../../config/api.ts';
import { lossOfSnapshotCopy } from '../../../config/copies/volumes.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import type { Snapshot } from '../../../config/model.ts';
import type { SnapshotVolume } from '../../../config/snapshots/snapshot-schemas.ts';
import type { DiskAccess, DiskSpec, SnapshotPair, StorageDriver } from '../../../drivers/storage/types.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import { obtainPermit, type PermitDeps } from '../../base/host/permits.ts';
import type { VolumeGuard } from '../../base/host/volume-guard.ts';

export interface VolumeDeps {
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'storage'>;
}

export interface RemovalDeps extends VolumeDeps, PermitDeps {
  readonly state: Pick<StateView, 'get'>;
  readonly volumes: Pick<VolumeGuard, 'delete'>;
  readonly node_uuid: string;
}

export interface HostVolume extends SnapshotPair {
  readonly storage: StorageDriver;
}

export function snapshotOf({ state }: Pick<VolumeDeps, 'state'>, uuid: string): Snapshot {
  const snapshot = state.get('snapshots', uuid);
  if (snapshot === undefined) throw new Error(`snapshot ${uuid} does not exist in the configuration`);
  return snapshot;
}

export function hostVolumes(
  { state, drivers }: VolumeDeps,
  { instance, volumes }: { readonly instance: string; readonly volumes: readonly SnapshotVolume[] },
): readonly HostVolume[] {
  const instance_name = state.get('instances', instance)?.name ?? '';
  return volumes.map((volume, index) => {
    const snapshot: DiskSpec = volumeSpec({ ...volume, mode: 'rw' }, instance_name, index);
    const disk = { ...snapshot, uuid: volume.disk, logical_id: volume.origin };
    return { storage: storageOf(drivers, volume.dev_type), disk, snapshot };
  });
}

const inDisk = ({ method }: Snapshot, { storage }: HostVolume) =>
  method === 'native' ? storage.snapshots?.in_disk : undefined;

/** Returns the path of the volume if it is missing on this host or too small, and otherwise null. */
export async function missingVolume(snapshot: Snapshot, volume: HostVolume): Promise<string | null> {
  const { size, path } = await (inDisk(snapshot, volume)?.info(volume) ??
    volume.storage.info(volume.snapshot));
  return size >= volume.snapshot.size ? null : path;
}

export async function withOpenVolume<T>(
  snapshot: Snapshot,
  volume: HostVolume,
  use: (source: DiskAccess) => Promise<T>,
): Promise<T> {
  const own = inDisk(snapshot, volume);
  if (own !== undefined) return await use(own.access(volume));
  try {
    return await use(await volume.storage.activate(volume.snapshot, 'exclusive'));
  } finally {
    await volume.storage.deactivate(volume.snapshot);
  }
}

/**
 * Deletes the snapshot's volumes on this host, including those that an interrupted attempt has left.
 * Resolves to false if a volume was kept, because there is no permit or because `isUnwanted` returned false.
 */
export async function removeVolumes(
  deps: RemovalDeps,
  snapshot: Snapshot,
  isUnwanted: () => boolean = () => true,
): Promise<boolean> {
  const describe = () => lossOfSnapshotCopy(deps.state, deps.node_uuid, snapshot);
  for (const [index, volume] of hostVolumes(deps, snapshot).entries()) {
    const placed = { template: snapshot.volumes[index]!.dev_type, spec: volume.snapshot };
    const own = inDisk(snapshot, volume);
    const permit = await obtainPermit(deps, describe, isUnwanted);
    if (permit.kind === 'refusal') return false;
    if (!(await deps.volumes.delete(placed, permit, own && (() => own.remove(volume))))) return false;
  }
  return true;
}

/**
 * Runs `write`, and removes the volumes if it fails or its job step has ended. This cannot be left to the
 * background cleanup in stale-copies.ts, which may already have handled the snapshot and would not do so
 * again.
 */
export async function writeOrRemove<T>(
  deps: RemovalDeps,
  snapshot: Snapshot,
  signal: AbortSignal,
  write: () => Promise<T>,
): Promise<T> {
  try {
    const value = await write();
    signal.throwIfAborted();
    return value;
  } catch (error) {
    await removeVolumes(deps, snapshot).catch(() => undefined);
    throw error;
  }
}
