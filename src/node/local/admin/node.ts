/**
 * Node actions that inspect the host itself: checks before an instance is created, the report for
 * `cluster verify`, and storage usage.
 */

import { join } from 'node:path';
import { poolKey, sharedPoolKey } from '../../../config/cluster/storage-dirs.ts';
import { isKnownDisk } from '../../../config/copies/volumes.ts';
import { poolOf, usesProviders, volumePath } from '../../../config/disk-templates.ts';
import { diskLabel } from '../../../config/disks/apply-detached.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { known_levels } from '../../../config/levels.ts';
import { switchOfNode } from '../../../config/nodes/node-switch.ts';
import { poolOnNode } from '../../../config/storage/pools.ts';
import type { Bridges } from '../../../drivers/network/types.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { fieldsOf, infoOf, type Remark, remarkReason, remarkText } from '../../../errors/error-info.ts';
import { storesReasons } from '../../../ops/engine/op-result.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { lookAtDirectories } from '../disks/node-storage.ts';
import { sizesHere } from '../disks/volume-groups.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { defaultHypervisor, hostAccelerator, hostResources } from '../guests/host-resources.ts';
import { switchProblem } from '../guests/host-switch.ts';
import { driverOfPool, spaceOfPool } from '../guests/pools.ts';
import { checkLink, isUntrusted, lacksOf, osProblem } from './lacks.ts';
import { checkHypervisor, checkParameters, checkStorage } from './start-checks.ts';

/** Finds the problems that would make the creation of an instance fail later, before anything is changed. */
export const checkNode: Actions['node.check'] = async (world, args) => {
  const problems: Remark[] = [];
  let missing_bridge: string | undefined;
  const attempt = async (act: () => void | Promise<void>) => {
    try {
      await act();
    } catch (error) {
      const hint = error instanceof DriverError && error.hint ? ` (${error.hint})` : '';
      problems.push({ text: `${(error as Error).message}${hint}`, reason: infoOf(error).reason });
      const missing = fieldsOf(error, 'not-found');
      if (missing?.kind === 'bridge') missing_bridge ??= missing.name;
    }
  };
  await attempt(async () => {
    await checkHypervisor(world, args.hypervisor);
    await checkParameters(world, args);
  });
  await attempt(() => checkStorage(world, args.disk_template));
  for (const program of args.programs ?? [])
    await attempt(async () => void (await world.measures.requireProgram?.(program)));
  const untrusted = args.os !== '' && (await isUntrusted(world, args.os));
  const os_problem = args.os === '' ? null : await osProblem(world, args.os, args.os_parameters);
  for (const nic of args.nics) await attempt(() => checkLink(world, args.hypervisor, nic));
  for (const { template, spec } of args.new_disks ?? []) {
    await attempt(async () => {
      await storageOf(world.drivers, template).checkNew?.(spec);
      // An external storage provider need not handle a query for a volume that was never created. A new
      // volume has a unique name, so it cannot exist yet.
      if (usesProviders(template) && !isKnownDisk(world.state, spec)) return;
      const { exists, path } = await storageOf(world.drivers, template).info(spec);
      if (!exists) return;
      const text = `disk ${spec.index} of ${spec.instance_name} already exists: ${path}`;
      problems.push(`${text} (use disk template sharedfile for storage that several nodes mount)`);
    });
  }
  if (problems.length === 0)
    await attempt(async () => void (await sizesHere(world, args.new_disks ?? [], false)));
  const free =
    (await world.memory.obtainable()) ??
    (await hostResources(world.drivers.hypervisors, args.hypervisor)).free_memory_mib;
  if (free < args.memory_mib) problems.push(`needs ${args.memory_mib} MiB of memory, ${free} MiB are free`);
  return {
    problems: problems.map(remarkText),
    ...(problems.length > 0 && storesReasons(world.state) && { reasons: problems.map(remarkReason) }),
    ...(os_problem === null ? {} : { os_problem }),
    ...(untrusted && { os_untrusted: true as const }),
    ...(missing_bridge !== undefined && storesReasons(world.state) && { missing_bridge }),
    free_memory_mib: free,
  };
};

export const checkSwitch: Actions['switch.check'] = async ({ drivers }, { wanted }) => ({
  problem: await switchProblem(drivers, wanted),
});

export const createSwitch: Actions['switch.create'] = async ({ drivers, state, node_uuid }) => {
  const wanted = switchOfNode(state, node_uuid);
  if (wanted !== null) await drivers.switches?.create(wanted);
  return null;
};

/**
 * Returns an error handler that reports a disk as missing if its storage directory does not exist, so that
 * the error does not abort the whole report.
 */
const absent =
  (template: string, { logical_id }: Pick<DiskSpec, 'logical_id'>) =>
  (error: unknown) => {
    const path = volumePath(template, logical_id);
    // This storage has no directory that a cluster parameter configures, so the report has no entry for a
    // directory that could show the error. Report the error with each disk instead.
    if (error instanceof DriverError && poolOf(template)?.setting === undefined)
      return { exists: false, path: `${path} (${error.message})` };
    if (!(error instanceof DriverError && error.code === 'not-found')) throw error;
    return { exists: false, path };
  };

export async function verifyReport(world: ActionWorld, listed?: Bridges): ReturnType<Actions['node.verify']> {
  const { orphan_files, free_mib, storage } = await lookAtDirectories(world);
  // A directory that does not work is reported once, not with each of its disks.
  const broken = Object.keys(storage).filter(
    (path) => (storage[path]?.problem?.kind ?? 'missing') !== 'missing',
  );
  const inBroken = ({ logical_id, params = {} }: Pick<DiskSpec, 'logical_id' | 'params'>, template: string) =>
    broken.includes(
      poolKey(
        poolOnNode(world.state, { dev_type: template, logical_id, params }, world.node_uuid)?.name ?? '',
      ),
    ) ||
    broken.includes(sharedPoolKey(template)) ||
    broken.some((path) => path === logical_id[0] || String(logical_id[1]).startsWith(join(path, '/')));
  const missing_disks: { instance: string; disk: string; path: string }[] = [];
  for (const instance of world.state.find('instances', `owner ${world.node_uuid}`)) {
    if (instance.forthcoming) continue;
    for (const spec of diskSpecs(world.state, instance)) {
      if (inBroken(spec, instance.disk_template)) continue;
      const info = await storageOf(world.drivers, instance.disk_template)
        .info(spec)
        .catch(absent(instance.disk_template, spec));
      if (!info.exists)
        missing_disks.push({ instance: instance.name, disk: `disk/${spec.index}`, path: info.path });
    }
  }
  const missing_detached: { disk: string; path: string }[] = [];
  // A detached disk on shared storage may be attached on any node that runs guests, so all those nodes check
  // it.
  const has_guests = world.state.get('nodes', world.node_uuid)?.vm_capable;
  for (const disk of world.state.list('disks')) {
    const node = disk.detached?.node;
    if (node === null ? !has_guests : node !== world.node_uuid) continue;
    // Skip the volumes of external storage providers, because checking whether such a volume exists would
    // attach it to every node.
    if (inBroken(disk, disk.dev_type) || usesProviders(disk.dev_type)) continue;
    const { exists, path } = await storageOf(world.drivers, disk.dev_type)
      .info(volumeSpec(disk, '', 0))
      .catch(absent(disk.dev_type, disk));
    if (!exists) missing_detached.push({ disk: diskLabel(disk), path });
  }
  const guests = [];
  const hypervisors: Record<string, { available: boolean; reason: string }> = {};
  const enabled = world.state.get('cluster', 'cluster')?.enabled_hypervisors ?? [];
  for (const [hypervisor, driver] of world.drivers.hypervisors) {
    // Only enabled hypervisors are asked for their capabilities, because that check may start a trial guest.
    if (enabled.includes(hypervisor)) {
      const able = await driver.capabilities();
      hypervisors[hypervisor] = { available: able.available, reason: able.reason };
    }
    for (const { name, uuid, epoch, state, full_disks, halt, accel } of await driver.list())
      guests.push({
        name,
        uuid,
        epoch,
        state,
        ...(accel && { accel }),
        ...(halt && { halt }),
        ...(full_disks === undefined ? {} : { full_disks }),
      });
  }
  const accelerator = hostAccelerator(world.drivers.hypervisors);
  const resources = await hostResources(world.drivers.hypervisors, defaultHypervisor(world.state));
  const lacks = await lacksOf(world, listed);
  await world.prepareHash?.();
  return {
    guests,
    ...(accelerator && { accelerator }),
    orphan_files,
    missing_disks,
    ...(missing_detached.length > 0 && { missing_detached }),
    lacks,
    applied_index: world.state.index,
    state_hash_at: world.hash(),
    version: world.version,
    ...(world.outdated_keeper === true && { outdated_keeper: true }),
    ...(world.copies?.().length ? { copies: world.copies() } : {}),
    levels: world.env.levels ?? known_levels,
    wall_time: world.env.wall_s(),
    hypervisors,
    // The key `memory` is the host's free memory. The other keys are storage directories.
    free_mib: { memory: resources.free_memory_mib, ...free_mib },
    storage,
  };
}

export async function verifyNode(world: ActionWorld): ReturnType<Actions['node.verify']> {
  const bridged = world.drivers.network.get('bridged');
  const earlier = bridged?.lastBridges?.();
  const probes = await world.probeNow?.();
  // If the probes have just listed the bridges, the report does not list them again.
  const listed = bridged?.lastBridges?.();
  const certificate = await world.certificate();
  const master_ip_problem = await world.masterIpProblem?.();
  const address_problems = (await world.addressProblems?.()) ?? [];
  return {
    ...(await verifyReport(world, listed === earlier ? undefined : listed)),
    ...(address_problems.length > 0 && { address_problems }),
    ...(probes && { probes }),
    ...(certificate && { certificate }),
    ...(master_ip_problem && { master_ip_problem }),
  };
}

export const storageOfNode: Actions['node.storage'] = async (world, { directory, template }) => {
  if (template !== undefined) {
    const [usage] = await storageOf(world.drivers, template).pools();
    if (usage === undefined || usage.problem !== undefined)
      throw new DriverError('failed', usage?.problem ?? `disk template ${template} reports no space`);
    const { location, total_mib, free_mib } = usage;
    return { location, size: total_mib, used: total_mib - free_mib, free: free_mib };
  }
  // The directory may not be a storage pool. Before a disk on shared storage grows, the caller asks for the
  // space in the directory of the disk's instance.
  if (directory !== '' && driverOfPool(world, directory) === undefined) {
    const [{ total, free }, used] = await Promise.all([
      world.measures.disk(directory),
      world.measures.usedBy(directory),
    ]);
    return { size: total, used, free };
  }
  const [space, used] = await Promise.all([spaceOfPool(world, directory), world.measures.usedBy(directory)]);
  return { size: space.total_mib, used, free: space.free_mib };
};

export const delay: Actions['test.delay'] = (world, args, ctx) =>
  new Promise((resolve, reject) => {
    const cancel = world.env.after(args.duration_ms, () => resolve(null));
    ctx.signal.addEventListener('abort', () => {
      cancel();
      reject(new Error('canceled'));
    });
  });
