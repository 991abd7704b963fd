/**
 * Node actions that add disks, NICs, vCPUs and memory to a running guest, or remove them. The guest gets the
 * devices that this node's copy of the configuration lists for it. Each call names an epoch, a counter that
 * rises when the instance is moved or restarted. If the guest does not run here with that epoch, nothing
 * needs to be done, because its next start reads the current configuration.
 */

import { fillIPolicy } from '../../../config/cluster/ipolicy.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { featureOf, mirrorJobs, unsupportedText } from '../../../drivers/hypervisor/features.ts';
import { clusterOf, groupOfNode } from '../../../ops/opcodes/common/lookup.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { startRefused } from '../../base/steps/start-refused.ts';
import type { Actions } from '../../base/steps/types.ts';
import { clientRecorder, placedDisks } from '../disks/disk-clients.ts';
import { prepareMirrors } from '../mirror/prepare.ts';
import { deactivateDisks, heldDisks } from './disk-activation.ts';
import { guestSpec } from './guest-spec.ts';
import { diskPaths } from './instance.ts';
import { ours } from './migration.ts';

export const mayPlug: Actions['instance.may-plug'] = async ({ drivers, state }, args) => {
  const driver = hypervisorOf(drivers, args.hypervisor);
  const guest = (await driver.list()).find(({ uuid }) => uuid === args.instance);
  if (guest?.state !== 'running') return { problem: `the guest is ${guest?.state ?? 'not running'}` };
  const older_hosts = clusterOf(state).feature_level < 3;
  const problem = driver.hotplug
    ? await driver.hotplug.problem(args.name, { ...args.change, older_hosts })
    : unsupportedText(driver, 'hotplug');
  return { problem, able: ['mirrored', 'reconnect'] };
};

export const plugDevices: Actions['instance.plug'] = async (world, { instance: uuid, epoch, devices }) => {
  const instance = ours(world, uuid, epoch);
  if (instance === null) return null;
  const wanted = (device: { readonly uuid: string }): boolean => devices.includes(device.uuid);
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const mirrored = usesDiskGate(instance.disk_template);
  // Find the mirrored disks that the guest already has and writes to both replicas, for example from an
  // earlier attempt. They are skipped, because they need no more work.
  const has = new Set(mirrored ? (await mirrorJobs(driver, instance.name)).map(({ disk }) => disk) : []);
  const disks = instance.disks.filter((disk) => wanted({ uuid: disk }) && !has.has(disk));
  const paths = await diskPaths(world, { ...instance, disks });
  const check = () => {
    const refusal =
      ours(world, uuid, epoch) === null ? 'this node is no longer its primary node' : world.mayStart();
    if (refusal !== null)
      throw startRefused(world, `cannot add a disk to ${instance.name} on this node: ${refusal}`);
  };
  const mirrors = mirrored
    ? await prepareMirrors(world, uuid, check, false, (disk) => disks.includes(disk))
    : undefined;
  const spec = guestSpec(world.state, { ...instance, disks }, {}, paths, mirrors);
  const opened = async (disk?: string) => {
    const placed = placedDisks(world, instance).filter((each) => each.spec.uuid === disk);
    await clientRecorder(world, placed, check)?.();
  };
  await featureOf(driver, 'hotplug').plug(
    instance.name,
    { disks: spec.disks, nics: spec.nics.filter(wanted) },
    opened,
  );
  world.machines?.noteChange(uuid);
  return null;
};

export const unplugDevices: Actions['instance.unplug'] = async (world, args, { signal }) => {
  const instance = ours(world, args.instance, args.epoch);
  if (instance === null) return null;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  if (args.devices.length > 0) await featureOf(driver, 'hotplug').unplug(instance.name, args.devices, signal);
  const unplugged = heldDisks(world.state, instance).filter(({ spec }) => args.devices.includes(spec.uuid));
  await deactivateDisks(world, unplugged);
  if (args.cables !== undefined) await featureOf(driver, 'hotplug').disconnect(instance.name, args.cables);
  return null;
};

export const resizeInstance: Actions['instance.resize'] = async (world, args, { signal }) => {
  const instance = ours(world, args.instance, args.epoch);
  if (instance === null) return null;
  const { name } = instance;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const guests = await driver.list();
  if (!guests.some(({ uuid, epoch }) => uuid === args.instance && epoch === args.epoch)) return null;
  const resize = featureOf(driver, 'resize');
  const { vcpus, memory } = args;
  const shortOfMemory = async (more_mib: number): Promise<string | null> => {
    const { free_memory_mib } = await driver.resources();
    return free_memory_mib < more_mib ? `its node has only ${free_memory_mib} MiB of free memory` : null;
  };
  const shortOfCpus = async (more: number): Promise<string | null> => {
    const { 'vcpu-ratio': ratio } = fillIPolicy(
      clusterOf(world.state),
      groupOfNode(world.state, world.node_uuid),
    );
    const most = Math.floor(ratio * (await driver.resources()).cpus);
    const total = guests.reduce((sum, guest) => sum + guest.vcpus, more);
    return ratio >= 0 && total > most
      ? `its node would run ${total} vCPUs, and the instance policy's vCPU ratio allows ${most}`
      : null;
  };
  return {
    ...(memory && {
      memory: await world.memory.enlarge(
        driver,
        instance,
        memory.refusal ? 0 : memory.total,
        signal,
        (refusal) =>
          resize.memory(name, memory.total, async (mib) => memory.refusal ?? refusal ?? shortOfMemory(mib)),
      ),
    }),
    ...(vcpus && {
      vcpus: await resize.vcpus(
        name,
        vcpus.total,
        async (more) => vcpus.refusal ?? shortOfCpus(more),
        signal,
      ),
    }),
  };
};

export const balloonInstance: Actions['instance.balloon'] = async (world, args, { signal }) => {
  const instance = ours(world, args.instance, args.epoch);
  if (instance === null) throw new Error('the instance was moved or restarted in the meantime; try again');
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const how = args.for_migration ? 'shrinkTo' : 'resize';
  return { memory_mib: await world.memory[how](driver, instance, args.memory_mib, signal) };
};
