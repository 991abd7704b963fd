/**
 * Supports fencing on storage that can cut off its own clients, such as Ceph RBD. A client is the connection
 * of a process that has a disk open. This file records the clients, and evicts them so that they can no
 * longer write (docs/internals/fencing.md, "Ceph RBD").
 */

import { templateOf } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import { startRefused } from '../../base/steps/start-refused.ts';
import { type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { heldDisks } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';

type World = Pick<ActionWorld, 'drivers'>;

const withClients = ({ drivers }: World, disks: readonly PlacedDisk[]) =>
  disks.flatMap(({ template, spec }) => {
    const clients = templateOf(template).evicts_clients && storageOf(drivers, template).clients;
    return clients === undefined ? [] : [{ clients, spec }];
  });

/**
 * Returns a function that records the storage clients of the disks, or undefined if their storage needs no
 * such record. The function must run after a process has opened the disks, and before the process may write
 * to them.
 * @param check Runs after the clients are recorded, and throws if this node may no longer use the disks. If
 * it passes, the node that runs the instance next will find the records.
 */
export function clientRecorder(
  world: World,
  disks: readonly PlacedDisk[],
  check?: () => void,
): (() => Promise<void>) | undefined {
  const found = withClients(world, disks);
  if (found.length === 0) return undefined;
  return async () => {
    await Promise.all(found.map(({ clients, spec }) => clients.record(spec)));
    check?.();
  };
}

export function placedDisks(
  { state }: Pick<ActionWorld, 'state'>,
  instance: Instance,
): readonly PlacedDisk[] {
  return diskSpecs(state, instance).map((spec) => ({ template: instance.disk_template, spec }));
}

export function hasClients({ disk_template }: Pick<Instance, 'disk_template'>): boolean {
  return templateOf(disk_template).evicts_clients === true;
}

/**
 * Cuts off every process that has had the instance's disks open, on any host. It does nothing while this host
 * runs the instance's current guest, which is the one with the current ownership counter (epoch).
 *
 * The list of clients is read first. If this node still owns the instance under a valid lease after that,
 * none of the clients belongs to a later owner. Client addresses are never reused, so the eviction is
 * harmless even if the job step stalls after that check.
 */
export async function evictClients(
  world: ActionWorld,
  instance: Instance,
  signal?: AbortSignal,
): Promise<void> {
  const { uuid, name, hypervisor, owner } = instance;
  const isHere = async () =>
    (await hypervisorOf(world.drivers, hypervisor).list()).some(
      (guest) => guest.uuid === uuid && guest.epoch === owner.epoch,
    );
  if (await isHere()) return;
  async function confirm(): Promise<void> {
    if (await isHere()) throw new Error('its guest was started in the meantime');
    const now = instanceOf(world, uuid).owner;
    if (signal?.aborted) throw new Error('the step was canceled');
    if (now.node !== world.node_uuid || now.epoch !== owner.epoch)
      throw new Error('it was moved in the meantime');
    const refusal = world.mayStart();
    if (refusal !== null) throw startRefused(world, refusal);
  }
  const disks = withClients(world, heldDisks(world.state, instance));
  await Promise.all(disks.map(({ clients, spec }) => clients.evict(spec, confirm))).catch((error: Error) => {
    error.message = `cannot fence the earlier users of the disks of ${name}: ${error.message}`;
    throw error;
  });
}
