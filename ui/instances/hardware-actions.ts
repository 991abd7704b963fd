/** Builds the actions that change the hardware of an instance. */
import { os_iso_param } from '../../src/config/instances/os-parameters.ts';
import { type Action, keyValues, sizeArgument } from '../actions/action.ts';
import { mib } from '../format.ts';
import { type NicSettings, nicParams } from './settings/nic-settings.ts';

export const modify = (instance_name: string, options: readonly string[], params: object) => ({
  commands: [['instance', 'modify', ...options, instance_name]],
  jobs: [[{ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, ...params }]],
});

/**
 * Changes a device with hot-plugging. If the running guest cannot do that, the change takes effect at its
 * next start.
 */
const changeDevice = (name: string, options: readonly string[], params: object) =>
  modify(name, ['--hotplug-if-possible', ...options], { ...params, hotplug_if_possible: true });

/** @param beparams the values that change; memory is in MiB */
export const resizeAction = (name: string, beparams: Readonly<Record<string, number>>): Action => ({
  title: `Change the CPUs and memory of ${name}`,
  verb: 'Save',
  text: 'A running guest changes at once if it was started with hot-plug limits that allow the new size. Otherwise it changes at its next start.',
  ...modify(name, ['-B', keyValues(beparams)], { beparams }),
});

export const hypervisorParameterAction = (name: string, key: string, value: string): Action => ({
  title: `Set a hypervisor parameter of ${name}`,
  verb: 'Save',
  text: 'The change takes effect at the next start.',
  ...modify(name, ['-H', keyValues({ [key]: value })], { hvparams: { [key]: value } }),
});

export const addDiskAction = (name: string, size: number, pool = ''): Action => ({
  title: `Add a disk to ${name}`,
  verb: 'Add disk',
  ...changeDevice(name, ['--disk', `add:size=${sizeArgument(size)}${pool && `,pool=${pool}`}`], {
    disks: [['add', -1, { size, ...(pool && { pool }) }]],
  }),
});

export const moveDiskAction = (
  instance_name: string,
  disk: { index: number; uuid: string },
  pool: string,
): Action => ({
  title: `Move disk ${disk.index} of ${instance_name}`,
  verb: 'Move',
  text: 'The disk is copied to the other pool. The old volume is deleted only when the copy is complete.',
  commands: [['disk', 'move', '--pool', pool, instance_name, disk.uuid]],
  jobs: [[{ OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name, disks: [disk.uuid], pool }]],
});

export const growDiskAction = (instance_name: string, disk: number, size_mib: number): Action => ({
  title: `Grow disk ${disk} of ${instance_name}`,
  verb: 'Grow',
  text: 'Afterwards, enlarge the partition and the file system in the guest. A disk cannot shrink again.',
  commands: [['instance', 'grow-disk', '--absolute', instance_name, String(disk), sizeArgument(size_mib)]],
  jobs: [[{ OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name, disk, amount: size_mib, absolute: true }]],
});

/** The disk is named by its UUID, because its index may change before the job runs. */
export const removeDiskAction = (
  name: string,
  disk: { index: number; uuid: string; size_mib: number },
): Action => ({
  title: `Remove disk ${disk.index} of ${name}`,
  verb: 'Remove',
  loses: [`All data on disk ${disk.index} (${mib(disk.size_mib)})`],
  confirm: name,
  ...modify(name, ['--disk', `${disk.uuid}:remove`], { disks: [['remove', disk.uuid, {}]] }),
});

export function addNicAction(name: string, network: string, more?: NicSettings): Action {
  const params = nicParams(network, more);
  const fields = keyValues(params);
  return {
    title: `Add a network interface to ${name}`,
    verb: 'Add interface',
    ...changeDevice(name, ['--net', fields ? `add:${fields}` : 'add'], { nics: [['add', -1, params]] }),
  };
}

export const editNicAction = (
  name: string,
  nic: { index: number; uuid: string },
  changes: Readonly<Record<string, string>>,
): Action => ({
  title: `Edit network interface ${nic.index} of ${name}`,
  verb: 'Save',
  text: 'A running guest may lose its connections. cloud-init sets a new address at the next start. Without cloud-init, set it in the guest too.',
  ...changeDevice(name, ['--net', `${nic.uuid}:modify,${keyValues(changes)}`], {
    nics: [['modify', nic.uuid, changes]],
  }),
});

export const removeNicAction = (name: string, nic: { index: number; uuid: string; mac: string }): Action => ({
  title: `Remove network interface ${nic.index} of ${name}`,
  verb: 'Remove',
  loses: [`The MAC address ${nic.mac}, and the IP addresses and connections of this interface`],
  ...changeDevice(name, ['--net', `${nic.uuid}:remove`], { nics: [['remove', nic.uuid, {}]] }),
});

export const insertIsoAction = (name: string, iso: string): Action => ({
  title: `Insert an ISO into ${name}`,
  verb: 'Insert',
  text: 'The guest sees the ISO after its next start.',
  ...modify(name, ['--iso', iso], { osparams: { [os_iso_param]: iso } }),
});

export const ejectAction = (instance_name: string): Action => ({
  title: `Eject the ISO of ${instance_name}`,
  verb: 'Eject',
  commands: [['instance', 'eject', instance_name]],
  jobs: [[{ OP_ID: 'OP_INSTANCE_EJECT', instance_name }]],
});

/** @param remote_node the secondary node of replicated disks, or empty if the cluster should choose */
export const convertAction = (name: string, disk_template: string, remote_node: string): Action => ({
  title: `Change the storage of ${name}`,
  verb: 'Convert',
  text: 'All disks are copied to the new storage, and then the old ones are removed.',
  ...modify(name, ['-t', disk_template, ...(remote_node ? ['-n', remote_node] : [])], {
    disk_template,
    ...(remote_node && { remote_node }),
  }),
});
