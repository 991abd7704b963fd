/**
 * Node actions that inspect the host itself: checks before an instance is created, and storage usage.
 */

import { isKnownDisk } from '../../../config/copies/volumes.ts';
import { usesProviders } from '../../../config/disk-templates.ts';
import { switchOfNode } from '../../../config/nodes/node-switch.ts';
import { DriverError } from '../../../drivers/types.ts';
import { fieldsOf, infoOf, type Remark, remarkReason, remarkText } from '../../../errors/error-info.ts';
import { storesReasons } from '../../../ops/engine/op-result.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { Actions } from '../../base/steps/types.ts';
import { sizesHere } from '../disks/volume-groups.ts';
import { hostResources } from '../guests/host-resources.ts';
import { switchProblem } from '../guests/host-switch.ts';
import { driverOfPool, spaceOfPool } from '../guests/pools.ts';
import { newGuestWarning } from '../guests/secure-boot.ts';
import { checkLink, isUntrusted, osProblem } from './lacks.ts';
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
  const { devices } = args;
  if (devices) await attempt(() => world.devices.check(devices.instance, devices.wanted));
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
  const secure_boot_warning =
    args.hvparams['secure_boot'] === true ? await newGuestWarning(world, args.hypervisor) : null;
  return {
    problems: problems.map(remarkText),
    ...(secure_boot_warning !== null && { secure_boot_warning }),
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
