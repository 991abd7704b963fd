/**
 * Node actions for disks that replace other disks. A new disk is created before it belongs to any instance.
 * The configuration then decides whether the old or the new disk is deleted
 * (docs/reference/instance-operations.md).
 */

import { isKnownDisk } from '../../../config/copies/volumes.ts';
import { isShared, usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { deactivateDisks } from '../guests/disk-activation.ts';
import { needNoGuest } from '../guests/instance.ts';
import { needCurrentReplicas } from '../mirror/generations/check.ts';
import { copying } from './copy-control.ts';
import { deleteVolume } from './delete-volume.ts';
import { evictClients, hasClients } from './disk-clients.ts';

export const makeDisk: Actions['disk.make'] = async (world, args, ctx) => {
  const { disk, from, rate_mib_s } = args;
  const storage = storageOf(world.drivers, disk.template);
  if (from === null) {
    await storage.create(disk.spec);
    return null;
  }
  const instance = args.instance === '' ? null : instanceOf(world, args.instance);
  if (instance !== null) {
    const in_sync = world.state.get('disks', from.spec.uuid)?.mirror?.in_sync ?? [];
    if (![instance.owner.node, ...in_sync].includes(world.node_uuid))
      throw new Error(`this node is not the primary node of ${instance.name}`);
    await endWriters(world, instance, from);
    await needCurrentReplicas(world, instance);
  }
  const label = instance === null ? from.spec.uuid : `${from.spec.index} of ${instance.name}`;
  const source = await storageOf(world.drivers, from.template).info(from.spec);
  if (!source.exists) throw new Error(`disk ${label} is missing: ${source.path}`);
  const total = disk.spec.size * bytes_per_mib;
  const access = await storageOf(world.drivers, from.template).activate(from.spec, 'exclusive');
  try {
    await storage.copy(disk.spec, access, {
      may_share: !isShared(disk.template) && !isShared(from.template),
      ...copying(world, ctx, 'copying', total, rate_mib_s),
    });
  } finally {
    // A detached disk may have been given to a guest during the copy.
    const is_taken = instance === null && world.state.get('disks', from.spec.uuid)?.instance;
    await deactivateDisks(world, is_taken ? [disk] : [from, disk]);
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
  // A job also sends this step before it replaces the disks, so that the host stores its undo.
  for (const disk of disks.filter(({ spec }) => !isKnownDisk(world.state, spec))) {
    const kept = await deleteVolume(world, disk, 'unused', () => true);
    if (kept !== null) return { kept: kept.message };
  }
  return true;
};
