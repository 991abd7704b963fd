/**
 * Verbs for disks, NICs and memory that come to a guest, or go from it, while it runs. What a guest gets is what this node's own applied
 * state says that it has. One that does not run here under the epoch of the call has nothing to get or to lose: whoever starts it
 * looks at the log.
 */

import { usesDiskGate } from '../../config/disk-templates.ts';
import { featureOf, mirrorJobs, unsupportedText } from '../../drivers/hypervisor/features.ts';
import { deactivateDisks, heldDisks } from '../guests/disk-activation.ts';
import { guestSpec } from '../guests/guest-spec.ts';
import { hypervisorOf } from '../host/drivers.ts';
import { prepareMirrors } from '../mirror/prepare.ts';
import { clientRecorder, placedDisks } from './disk-clients.ts';
import { diskPaths } from './instance.ts';
import { ours } from './migration.ts';
import type { Actions } from './types.ts';

export const mayPlug: Actions['instance.may-plug'] = async ({ drivers }, args) => {
  const driver = hypervisorOf(drivers, args.hypervisor);
  const guest = (await driver.list()).find(({ uuid }) => uuid === args.instance);
  if (guest?.state !== 'running') return { problem: `the guest is ${guest?.state ?? 'not running'}` };
  const problem = driver.hotplug
    ? await driver.hotplug.problem(args.name, args.change)
    : unsupportedText(driver, 'hotplug');
  return { problem, able: ['mirrored', 'reconnect'] };
};

export const plugDevices: Actions['instance.plug'] = async (world, { instance: uuid, epoch, devices }) => {
  const instance = ours(world, uuid, epoch);
  if (instance === null) return null;
  const wanted = (device: { readonly uuid: string }): boolean => devices.includes(device.uuid);
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const mirrored = usesDiskGate(instance.disk_template);
  // Those of which its guest writes both copies already are not touched: only they are in step with the log.
  const has = new Set(mirrored ? (await mirrorJobs(driver, instance.name)).map(({ disk }) => disk) : []);
  const disks = instance.disks.filter((disk) => wanted({ uuid: disk }) && !has.has(disk));
  const paths = await diskPaths(world, { ...instance, disks });
  const check = () => {
    const refusal =
      ours(world, uuid, epoch) === null ? 'this node is no longer its primary node' : world.mayStart();
    if (refusal !== null) throw new Error(`cannot add a disk to ${instance.name} on this node: ${refusal}`);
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

export const balloonInstance: Actions['instance.balloon'] = async (world, args) => {
  const instance = ours(world, args.instance, args.epoch);
  if (instance === null) throw new Error('the instance was moved or restarted in the meantime; try again');
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  return { memory_mib: await featureOf(driver, 'balloon').resize(instance.name, args.memory_mib) };
};
