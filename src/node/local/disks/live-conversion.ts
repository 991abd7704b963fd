/**
 * The node actions that move the disks of a running guest to new volumes (docs/internals/live-conversion.md).
 */

import { isShared, usesDiskGate } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import { featureOf, unsupportedText } from '../../../drivers/hypervisor/features.ts';
import type { GuestDisk, GuestMirror } from '../../../drivers/hypervisor/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { limitsOfDisk } from '../guests/guest-spec.ts';
import { checkOwner } from '../guests/instance.ts';
import { guestOptions } from '../mirror/guest-options.ts';
import { clientRecorder } from './disk-clients.ts';

const poll_ms = 200;

export const mayMirror: Actions['disk.may-mirror'] = async (world, args) => {
  const { name, hypervisor, disks } = instanceOf(world, args.instance);
  const driver = hypervisorOf(world.drivers, hypervisor);
  if (!driver.diskMoves) return { problem: unsupportedText(driver, 'diskMoves') };
  const guest = (await driver.list()).find(({ uuid }) => uuid === args.instance);
  if (guest === undefined || guest.state === 'shutdown')
    return { problem: 'its guest is not running on its node' };
  return { problem: await driver.diskMoves.problem(name, disks) };
};

/**
 * Prepares the disk gate, which replicates writes, for a new mirrored disk. In a disk's first epoch only its
 * primary replica is in sync, so the gate may complete writes without the secondary. Once the guest has
 * settled on the volume, the mirror loop finds it without a mirror job, and copies the whole disk. If the
 * conversion fails, deleting the volume also removes it from the gate.
 */
async function openGate(
  world: ActionWorld,
  instance: string,
  { uuid: disk, path }: GuestDisk,
  { template, spec }: NodeVerbs['disk.mirror']['args']['disks'][number],
): Promise<GuestMirror> {
  const { state, drivers } = world;
  const [epoch, size_bytes] = [1, spec.size * bytes_per_mib];
  const cluster = state.get('cluster', cluster_key)!.uuid;
  const flush_socket = await drivers.mirror.lead(
    { cluster, instance, disk, epoch, replica: '-', size_bytes, path },
    null,
  );
  await drivers.mirror.release(disk, epoch);
  const of = {
    instance: instanceOf(world, instance),
    disk: { dev_type: template, params: spec.params ?? {} },
  };
  const options = await guestOptions(world, of, flush_socket);
  return { socket: drivers.mirror.socketOf(disk), size_bytes, epoch, ...options };
}

export const mirrorDisks: Actions['disk.mirror'] = async (world, { instance: uuid, epoch, disks }, ctx) => {
  const instance = instanceOf(world, uuid);
  checkOwner(world, instance, epoch);
  const moves = featureOf(hypervisorOf(world.drivers, instance.hypervisor), 'diskMoves');
  const volumes = new Map<string, GuestDisk>();
  for (const [index, disk] of disks.entries()) {
    const volume = { path: await activateDisk(world, disk), mode: disk.spec.mode, uuid: disk.spec.uuid };
    volumes.set(instance.disks[index]!, {
      ...volume,
      ...(isShared(disk.template) && { shared: true }),
      ...(usesDiskGate(disk.template) && { mirror: await openGate(world, uuid, volume, disk) }),
    });
  }
  ctx.signal.throwIfAborted();
  await moves.begin(instance.name, volumes);
  await clientRecorder(world, disks)?.();
  for (;;) {
    const { done_bytes: done, total_bytes: total, ready } = await moves.progress(instance.name);
    ctx.signal.throwIfAborted();
    // Finish only while this node has a valid lease from the leader. Without a lease the job may have been
    // rolled back, and another node may be removing the new volumes.
    if (ready && world.mayStart() === null) break;
    ctx.progress({ text: 'copying', done, total, unit: 'bytes', eta_s: null });
    await sleep(world.env, poll_ms);
  }
  await moves.join(instance.name);
  return null;
};

/**
 * Makes the guest use only the new volumes or only the old ones, whichever the configuration has. The applied
 * state must already include the Raft log entry that switches the disks, or that entry must no longer be
 * possible.
 */
export async function settleDisks(
  {
    state,
    drivers,
    node_uuid,
  }: Pick<ActionWorld, 'node_uuid'> & {
    readonly state: Pick<ActionWorld['state'], 'get'>;
    readonly drivers: Pick<ActionWorld['drivers'], 'hypervisors'>;
  },
  { instance: uuid, volumes }: NodeVerbs['disk.settle']['args'],
): Promise<true> {
  const instance = state.get('instances', uuid);
  const driver = drivers.hypervisors.get(instance?.hypervisor ?? '');
  if (instance === undefined || driver?.diskMoves === undefined) return true;
  const switched = volumes.some((volume) => state.get('disks', volume) !== undefined);
  const limits = new Map(volumes.map((volume) => [volume, limitsOfDisk(state, volume, node_uuid)]));
  if (await driver.diskMoves.settle(instance.name, volumes, switched ? 'new' : 'old'))
    await driver.limitDisks?.(instance.name, limits);
  return true;
}
