/**
 * Node actions that only the volumes of external storage providers need: reopening a volume and extending it.
 */

import type { Instance } from '../../../config/model.ts';
import type { WriteFence } from '../../../drivers/storage/types.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { activateDisk, deactivateInstance, heldDisks } from '../guests/disk-activation.ts';
import { fenceProgram } from '../steps/fence-program.ts';

/**
 * Returns a fence that lets a program write only while this node still owns the instance. It is for programs
 * that zero newly added space, which after a failover the guest on another node may already be using.
 */
export function ownerFence(
  world: ActionWorld,
  { uuid, name, owner }: Instance,
  signal = new AbortController().signal,
): WriteFence {
  return {
    signal,
    async admit(pid) {
      await fenceProgram(world, pid, signal);
      const now = instanceOf(world, uuid).owner;
      if (now.node !== world.node_uuid || now.epoch !== owner.epoch)
        throw new Error(`${name} was moved or restarted in the meantime`);
    },
  };
}

export const reopenDisks: Actions['disk.reopen'] = async (world, { instance: uuid, use }) => {
  const instance = instanceOf(world, uuid);
  if (instance.owner.node !== world.node_uuid) return null;
  if (use === 'none') await deactivateInstance(world, uuid);
  else for (const disk of heldDisks(world.state, instance)) await activateDisk(world, disk, use);
  return null;
};

export const extendVolume: Actions['disk.extend'] = async (world, { instance, disk }, { signal }) => {
  const fence = ownerFence(world, instanceOf(world, instance), signal);
  await storageOf(world.drivers, disk.template).grow(disk.spec, fence);
  return null;
};
