/** Tells whether a guest on this host may have an instance's replicas open. */

import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import type { MirroredDisk } from './disks.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

function hasOrphan(
  drivers: MirrorLoopDeps['drivers'],
  instance: Instance | undefined,
): Promise<boolean> | undefined {
  if (instance === undefined || !usesDiskGate(instance.disk_template)) return undefined;
  return drivers.hypervisors.get(instance.hypervisor)?.hasOrphan?.(instance.name);
}

/** @throws if a process from before the last restart of skeind may still write the instance's replicas */
export async function needNoOrphan(
  { drivers }: Pick<MirrorLoopDeps, 'drivers'>,
  instance: Instance,
): Promise<void> {
  if (await hasOrphan(drivers, instance))
    throw new Error(
      `a killed process of ${instance.name} still waits for the storage of this node; repair the storage, or reboot the host`,
    );
}

/**
 * Waits for the writes that an ended guest may still have in flight. Call it before a resync. Only with
 * io_uring can a guest's writes outlive its process and be missed by a sync.
 */
export async function awaitLeftWrites(
  { state, drivers }: Pick<MirrorLoopDeps, 'state' | 'drivers'>,
  { instance, disk, spec }: MirroredDisk,
): Promise<void> {
  const cluster = state.get('cluster', 'cluster');
  if (cluster === undefined || fillHvParams(cluster, instance)['disk_aio'] !== 'io_uring') return;
  await drivers.mirror.awaitDirectWrites?.(
    await activateDisk({ drivers }, { template: disk.dev_type, spec }),
  );
}

export async function hasGuest(
  deps: Pick<MirrorLoopDeps, 'state' | 'drivers'>,
  uuid: string,
): Promise<boolean> {
  return (await guestsOf(deps, uuid)) !== null;
}

/**
 * Resolves to null if there is no guest. The list is empty if there is only a process of an earlier keeper.
 */
export async function guestsOf(
  { state, drivers }: Pick<MirrorLoopDeps, 'state' | 'drivers'>,
  uuid: string,
): Promise<readonly GuestInfo[] | null> {
  const lists = await Promise.all([...drivers.hypervisors.values()].map((driver) => driver.list()));
  // The target process of an incoming migration is ignored, because it writes nothing until this node owns
  // the instance.
  const awaited = state.get('instances', uuid)?.migration?.epoch;
  const guests = lists.flat().filter((guest) => guest.uuid === uuid && guest.epoch !== awaited);
  return (await hasOrphan(drivers, state.get('instances', uuid))) || guests.length > 0 ? guests : null;
}
