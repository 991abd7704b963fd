/**
 * Activates disks before a guest or a job step uses them on this host, and deactivates them afterwards. A
 * failed deactivation is only logged, so that it does not fail the stop of a guest. The next stop, cleanup or
 * removal tries again.
 */

import type { StateView } from '../../../config/api.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import type { Instance } from '../../../config/model.ts';
import { accessPath, type DiskUse } from '../../../drivers/storage/types.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';

export interface ActivationDeps {
  readonly env: Pick<Env, 'log'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'storage' | 'images'>;
}

/** Resolves to the path or URI by which this host opens the disk. */
export async function activateDisk(
  { drivers }: Pick<ActivationDeps, 'drivers'>,
  { template, spec }: PlacedDisk,
  use: DiskUse = 'exclusive',
): Promise<string> {
  return accessPath(await storageOf(drivers, template).activate(spec, use));
}

export async function deactivateDisks(deps: ActivationDeps, disks: readonly PlacedDisk[]): Promise<void> {
  for (const { template, spec } of disks) {
    try {
      await storageOf(deps.drivers, template).deactivate(spec);
    } catch (error) {
      const fields = { instance: spec.instance_name, disk: spec.uuid, error: (error as Error).message };
      deps.env.log('warn', 'cannot deactivate a disk', fields);
    }
  }
}

/**
 * Runs `use` with the disks active. It is for job steps that use disks while no guest has them open. The
 * disks are deactivated afterwards, even if the step fails.
 */
export async function withActiveDisks<T>(
  deps: ActivationDeps,
  disks: readonly PlacedDisk[],
  use: () => Promise<T>,
): Promise<T> {
  try {
    for (const disk of disks) await activateDisk(deps, disk);
    return await use();
  } finally {
    await deactivateDisks(deps, disks);
  }
}

/**
 * Returns the disks that a guest of the instance may have open. They include the disks that were removed from
 * the instance while it ran (`retired`), which the guest keeps until its next start.
 */
export function heldDisks(
  state: Pick<StateView, 'get'>,
  { name, disks, retired }: Pick<Instance, 'name' | 'disks' | 'retired'>,
): readonly PlacedDisk[] {
  return [...disks, ...(retired?.disks ?? []).map(({ uuid }) => uuid)].flatMap((uuid, index) => {
    const disk = state.get('disks', uuid);
    if (disk === undefined) return [];
    return { template: disk.dev_type, spec: volumeSpec(disk, name, index) };
  });
}

/**
 * Call it after the instance's guest on this host has ended. The disks of a removed instance are deactivated
 * by their removal.
 */
export async function deactivateInstance(deps: ActivationDeps, uuid: string): Promise<void> {
  const instance = deps.state.get('instances', uuid);
  if (instance !== undefined) await deactivateDisks(deps, heldDisks(deps.state, instance));
  await deps.drivers.images
    ?.removeSeed(uuid)
    .catch((error: Error) =>
      deps.env.log('warn', 'cannot remove a cloud-init volume', { instance: uuid, error: error.message }),
    );
}

/**
 * Deactivates the disks only if the instance neither belongs to this node nor is migrating to it. Cleanup
 * that runs outside a job needs this condition, because a job step may have just activated the disks.
 */
export async function deactivateIfElsewhere(
  deps: ActivationDeps & { readonly node_uuid: string },
  uuid: string,
): Promise<void> {
  const instance = deps.state.get('instances', uuid);
  if (instance?.owner.node !== deps.node_uuid && instance?.migration?.node !== deps.node_uuid)
    await deactivateInstance(deps, uuid);
}
