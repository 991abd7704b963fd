/**
 * Node actions that create, inspect, copy, grow, compare and remove disks. The drivers implement creation and
 * removal idempotently.
 */

import { dirname } from 'node:path';
import { levelHasCommand } from '../../../config/commands.ts';
import { usesDiskGate, volumePath } from '../../../config/disk-templates.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import type { HashAsk } from '../../base/peer-calls.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import {
  compareCopies,
  type Hasher,
  hash_method,
  hasherOf,
  mayDiscard,
  replicaMaps,
} from '../mirror/compare.ts';
import { otherNode, replicatedDisks, resyncRate } from '../mirror/disks.ts';
import { replicaProblem } from '../mirror/generations/check.ts';
import { needNoOrphan } from '../mirror/guest-here.ts';
import { readWholeReplica } from '../mirror/read-replica.ts';
import { withFencedStorage } from '../steps/fence-program.ts';
import { copying, pacer } from './copy-control.ts';
import { deleteVolume } from './delete-volume.ts';
import { copyDiskHere, diskOn } from './disk-copy.ts';
import { ownerFence } from './provider-disks.ts';

export const createDisk: Actions['disk.create'] = async (world, args) => {
  const disk = world.state.get('disks', args.disk);
  if (!disk) throw new Error(`disk ${args.disk} does not exist in the configuration`);
  const instance = world.state.get('instances', disk.instance);
  if (!instance)
    throw new Error(`disk ${args.disk} belongs to instance ${disk.instance}, which does not exist`);
  const spec = diskSpecs(world.state, instance).find((candidate) => candidate.uuid === args.disk);
  if (!spec) throw new Error(`instance ${instance.name} has no disk ${args.disk}`);
  await storageOf(world.drivers, disk.dev_type).create(spec);
  return null;
};

export function specOf(
  world: ActionWorld,
  uuid: string,
): { readonly spec: DiskSpec; readonly template: string } {
  const disk = world.state.get('disks', uuid);
  if (disk?.detached !== undefined) return { spec: volumeSpec(disk, '', 0), template: disk.dev_type };
  const instance = disk && world.state.get('instances', disk.instance);
  const spec = instance && diskSpecs(world.state, instance).find((one) => one.uuid === uuid);
  if (!spec) throw new Error(`disk ${uuid} does not exist in the configuration`);
  return { spec, template: disk.dev_type };
}

export const infoOfDisk: Actions['disk.info'] = async (world, args) => {
  const { spec, template } = specOf(world, args.disk);
  const storage = storageOf(world.drivers, template);
  const instance = world.state.get('instances', world.state.get('disks', args.disk)?.instance ?? '');
  if (storage.checkUsable && instance !== undefined && instance.owner.node !== world.node_uuid) {
    await storage.checkUsable(spec);
    return { exists: true, path: volumePath(template, spec.logical_id), size_mib: spec.size };
  }
  if (instance) await needNoOrphan(world, instance);
  const outdated = instance && (await replicaProblem(world, instance, args.disk));
  const { exists, path, size } = await storage.info(spec).catch((error: unknown) => {
    if (!outdated) throw error;
    return { exists: false, path: volumePath(template, spec.logical_id), size: 0 };
  });
  const verdict = args.test_writes && storage.clients ? await storage.clients.probe() : {};
  if (verdict.problem) throw new Error(verdict.problem);
  // A block device is not tested here, because LVM has just read the volume's physical disks.
  const is_tested = args.test_writes && exists && !storage.clients && !path.startsWith('/dev/');
  const problem = is_tested && (await world.measures.storage?.problemOf(dirname(path)));
  if (problem) throw new Error(`${dirname(path)} ${problem.text}`);
  return { exists, path, size_mib: size, ...(outdated && { outdated }) };
};

export const copyDisk: Actions['disk.copy'] = async (world, args, ctx) => {
  const { spec, template } = specOf(world, args.disk);
  const source = diskOn(world, args.from, args.disk, args.compress ?? false);
  const control = copying(world, ctx, `copying disk ${spec.index}`, spec.size * bytes_per_mib);
  const copied_bytes = await withFencedStorage(world, template, [spec], ctx.signal, (storage) =>
    copyDiskHere(world.env, source, { storage, disk: spec }, control),
  );
  return { copied_bytes };
};

export const growDisk: Actions['disk.grow'] = async (world, args) => {
  const disk = world.state.get('disks', args.disk);
  const instance = disk && world.state.get('instances', disk.instance);
  const spec = instance && diskSpecs(world.state, instance).find(({ uuid }) => uuid === args.disk);
  if (!spec) throw new Error(`disk ${args.disk} does not exist in the configuration`);
  await storageOf(world.drivers, disk.dev_type).grow(spec, ownerFence(world, instance));
  // For a disk that Skein mirrors itself, the background task that maintains the mirrors tells the guest the
  // new size, when it restarts QEMU's mirror job.
  if (usesDiskGate(disk.dev_type)) return null;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const guest = (await driver.list()).find(({ uuid }) => uuid === instance.uuid);
  if (guest !== undefined) await driver.growDisk?.(guest.name, spec.uuid, spec.size * bytes_per_mib);
  return null;
};

export const compareDisk: Actions['disk.compare'] = async (world, args, ctx) => {
  const { env, state } = world;
  const disk = state.get('disks', args.disk);
  const instance = disk && state.get('instances', disk.instance);
  const mirrored = instance && replicatedDisks(state, instance).find((one) => one.disk.uuid === args.disk);
  if (!mirrored) throw new Error(`disk ${args.disk} does not exist in the configuration, or is not mirrored`);
  if (args.only_own) return await readWholeReplica(world, mirrored, ctx);
  const other = otherNode(mirrored, world.node_uuid);
  const size_bytes = mirrored.spec.size * bytes_per_mib;
  const own = hasherOf(storageOf(world.drivers, mirrored.disk.dev_type), mirrored.spec);
  const there: Hasher = async (range) => {
    const ask: HashAsk = { ...range, disk: args.disk };
    return await world.ask(other, hash_method, ask);
  };
  const found = await compareCopies(own, there, {
    ...copying(world, ctx, 'comparing', size_bytes),
    size_bytes,
    maps: replicaMaps(world, mirrored),
    pace: pacer(env, () => resyncRate(state, mirrored, world.node_uuid)),
    pause: (delay_ms) => sleep(env, delay_ms),
  });
  // The administrator is shown every difference. But a difference is not recorded if it may come from blocks
  // that the guest has discarded, because that must not raise an alert.
  const is_certain = found.differing.length === 0 || !(await mayDiscard(world, mirrored.instance));
  if (is_certain && levelHasCommand(state.get('cluster', 'cluster')!.feature_level, 'mirror-compared')) {
    const outcome = { differs_at: found.differing[0]?.offset ?? null };
    await world
      .propose({
        type: 'mirror-compared',
        time: env.wall_s(),
        disk: args.disk,
        if_epoch: mirrored.mirror.epoch,
        outcome,
      })
      .catch(({ message }: Error) => env.log('info', 'cannot record a comparison', { error: message }));
  }
  return found;
};

export const removeDisk: Actions['disk.remove'] = async (world, { template, disk }, { signal }) => {
  // Delete the volume only while this job step has not been aborted, because after that the job's locks no
  // longer protect the disk.
  const kept = await deleteVolume(world, { template, spec: disk }, 'removal', () => !signal.aborted);
  signal.throwIfAborted();
  return kept && { kept: kept.message };
};
