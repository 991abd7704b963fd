/**
 * Node actions for disks that replace other disks. A new disk is created before it belongs to any instance.
 * The configuration then decides whether the old or the new disk is deleted
 * (docs/reference/instance-operations.md).
 */

import { isShared, usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { deactivateDisks } from '../guests/disk-activation.ts';
import { needNoGuest } from '../guests/instance.ts';
import { needCurrentReplicas } from '../mirror/generations/check.ts';
import { evictClients, hasClients } from './disk-clients.ts';
import { isKnownDisk } from './leftovers.ts';

export const makeDisk: Actions['disk.make'] = async (world, { instance: uuid, disk, from }, ctx) => {
  const storage = storageOf(world.drivers, disk.template);
  if (from === null) {
    await storage.create(disk.spec);
    return null;
  }
  const instance = instanceOf(world, uuid);
  if (instance.owner.node !== world.node_uuid)
    throw new Error(`this node is not the primary node of ${instance.name}`);
  await endWriters(world, instance, from);
  await needCurrentReplicas(world, instance);
  const source = await storageOf(world.drivers, from.template).info(from.spec);
  if (!source.exists)
    throw new Error(`disk ${from.spec.index} of ${instance.name} is missing: ${source.path}`);
  const total = disk.spec.size * (1 << 20);
  const access = await storageOf(world.drivers, from.template).activate(from.spec, 'exclusive');
  try {
    await storage.copy(disk.spec, access, {
      may_share: !isShared(disk.template) && !isShared(from.template),
      signal: ctx.signal,
      progress: (done) => ctx.progress({ text: 'copying', done, total, unit: 'bytes', eta_s: null }),
    });
  } finally {
    await deactivateDisks(world, [from, disk]);
  }
  return null;
};

/**
 * Ensures that no guest writes to the disk from now on, either on this node or on a previous primary node.
 */
async function endWriters(world: ActionWorld, instance: Instance, from: PlacedDisk): Promise<void> {
  await needNoGuest(world, instance);
  if (hasClients(instance)) await evictClients(world, instance);
  const epoch = world.state.get('disks', from.spec.uuid)?.mirror?.epoch;
  if (epoch !== undefined && usesDiskGate(from.template))
    await world.drivers.mirror.close(from.spec.uuid, epoch);
}

export const discardDisks: Actions['disk.discard'] = async (world, { disks }) => {
  for (const disk of disks) await world.volumes.delete(disk, () => !isKnownDisk(world.state, disk.spec));
  return true;
};
