/**
 * The node actions that move the disks of a running guest to new volumes (docs/internals/live-conversion.md).
 */

import { isShared, usesDiskGate } from '../../../config/disk-templates.ts';
import { featureOf, unsupportedText } from '../../../drivers/hypervisor/features.ts';
import type { GuestDisk } from '../../../drivers/hypervisor/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { limitsOfDisk } from '../guests/guest-spec.ts';
import { checkOwner } from '../guests/instance.ts';
import { reporter } from './copy-control.ts';
import { clientRecorder } from './disk-clients.ts';
import { abandonReplica, openGate, watchingReplicas } from './moving-replicas.ts';

const poll_ms = 200;

export const mayMirror: Actions['disk.may-mirror'] = async (world, args) => {
  const { name, hypervisor, disks } = instanceOf(world, args.instance);
  const driver = hypervisorOf(world.drivers, hypervisor);
  if (!driver.diskMoves) return { problem: unsupportedText(driver, 'diskMoves') };
  const guest = (await driver.list()).find(({ uuid }) => uuid === args.instance);
  if (guest === undefined || guest.state === 'shutdown')
    return { problem: 'its guest is not running on its node' };
  return { problem: await driver.diskMoves.problem(name, disks, args.disks) };
};

export const mirrorDisks: Actions['disk.mirror'] = async (world, args, ctx) => {
  const { instance: uuid, epoch, disks, rate_mib_s = 0 } = args;
  const instance = instanceOf(world, uuid);
  checkOwner(world, instance, epoch);
  const moves = featureOf(hypervisorOf(world.drivers, instance.hypervisor), 'diskMoves');
  const volumes = new Map<string, GuestDisk>();
  const rates = new Map<string, number>();
  const total_mib = disks.reduce((sum, { spec }) => sum + spec.size, 0);
  for (const disk of disks) {
    const volume = { path: await activateDisk(world, disk), mode: disk.spec.mode, uuid: disk.spec.uuid };
    rates.set(volume.uuid, Math.ceil((rate_mib_s * bytes_per_mib * disk.spec.size) / total_mib));
    volumes.set(instance.disks[disk.spec.index]!, {
      ...volume,
      ...(isShared(disk.template) && { shared: true }),
      ...(usesDiskGate(disk.template) && { mirror: await openGate(world, args, disk, volume.path) }),
    });
  }
  async function copy(failed?: AbortSignal): Promise<void> {
    ctx.signal.throwIfAborted();
    await moves.begin(instance.name, volumes, rates);
    await clientRecorder(world, disks)?.();
    const report = reporter(world.env, ctx);
    for (let is_open = moves.open === undefined; ;) {
      const { done_bytes: done, total_bytes: total, ready } = await moves.progress(instance.name);
      ctx.signal.throwIfAborted();
      failed?.throwIfAborted();
      // Finish only while this node has a valid lease from the leader. Without a lease the job may have been
      // rolled back, and another node may be removing the new volumes.
      if (ready && world.mayStart() === null) {
        if (is_open) break;
        await moves.open?.(instance.name);
        // The guest's process is a new client of the storage, and must be recorded before it writes.
        await clientRecorder(world, disks)?.();
        is_open = true;
        continue;
      }
      report('copying', done, total);
      await sleep(world.env, poll_ms);
    }
    await moves.join(instance.name);
  }
  await (args.second === undefined ? copy() : watchingReplicas(world, args, copy));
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
    readonly drivers: Pick<ActionWorld['drivers'], 'hypervisors' | 'mirror'>;
  },
  { instance: uuid, volumes, replaced = [] }: NodeVerbs['disk.settle']['args'],
): Promise<true> {
  const instance = state.get('instances', uuid);
  const driver = drivers.hypervisors.get(instance?.hypervisor ?? '');
  if (instance === undefined || driver?.diskMoves === undefined) return true;
  const switched = volumes.some((volume) => state.get('disks', volume) !== undefined);
  // QEMU cannot end a job that waits for a secondary replica. The disk that stays still fences the guest.
  for (const [at, old] of replaced.entries()) {
    const [stays, goes] = switched ? [volumes[at]!, old] : [old, volumes[at]!];
    const size = state.get('disks', stays)?.size;
    if (size !== undefined) await abandonReplica({ state, drivers }, uuid, { uuid: goes, size });
  }
  const limits = new Map(volumes.map((volume) => [volume, limitsOfDisk(state, volume, node_uuid)]));
  if (await driver.diskMoves.settle(instance.name, volumes, switched ? 'new' : 'old'))
    await driver.limitDisks?.(instance.name, limits);
  return true;
}
