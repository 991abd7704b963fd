/**
 * Builds the opcodes that create an instance, or that change its present settings to the wanted ones. This
 * module does no I/O.
 */

import {
  cloud_init_params,
  os_image_param,
  os_iso_param,
  os_iso2_param,
  own_os_params,
} from '../../../src/config/instances/os-parameters.ts';
import type { OpInput } from '../../../src/config/model.ts';
import type { Values } from '../../model/attributes.ts';
import { changedEntries, isEmpty, missingFrom } from '../../model/compare.ts';
import { projectParam } from '../ownership.ts';
import { tagChanges } from '../resource.ts';
import { drain_tag, type Instance, isRuleTag, rule_prefix } from './attributes.ts';
import { diskChanges, diskMoves, newDisk, newNic, nicChanges } from './devices.ts';
import { deviceChanges, deviceRequests } from './passed-devices.ts';

const ruleTags = ({ placement_rules }: Instance): string[] =>
  placement_rules.map((rule) => rule_prefix + rule);
const tagsOf = (instance: Instance): string[] => [...instance.tags, ...ruleTags(instance)];

export const hasCloudInitData = ({ ssh_keys, dns_servers, user_data }: Instance): boolean =>
  ssh_keys.length + dns_servers.length > 0 || Boolean(user_data);

/** Refuses settings that would be read back as something else. */
function validate(wanted: Instance): void {
  if (/[A-Z]|\.$/.test(wanted.name))
    throw new Error(`write the name ${wanted.name} in lower case and without a final dot`);
  const rule = wanted.tags.find(isRuleTag);
  if (rule) throw new Error(`the tag ${rule} belongs in placement_rules, without ${rule_prefix}`);
  const other = wanted.placement_rules.find((each) => !isRuleTag(rule_prefix + each));
  if (other !== undefined) throw new Error(`${other} is not a placement rule such as anti-affinity:must:web`);
  const own = own_os_params.find(
    (key) => key !== cloud_init_params.network && key in (wanted.os_parameters ?? {}),
  );
  if (own)
    throw new Error(`os_parameters cannot contain ${own}; use image, iso or the attributes for cloud-init`);
}

const parameter_sets: Readonly<Record<string, (instance: Instance) => Values>> = {
  beparams: ({ memory_mib, min_memory_mib, vcpus }) => ({
    maxmem: memory_mib,
    minmem: min_memory_mib ?? memory_mib,
    vcpus,
  }),
  hvparams: ({ hypervisor_parameters }) => hypervisor_parameters ?? {},
  osparams: (instance) => ({
    ...instance.os_parameters,
    [os_iso_param]: instance.iso,
    [os_iso2_param]: instance.second_iso,
    [cloud_init_params.enabled]: instance.cloud_init ? 'yes' : null,
    [cloud_init_params.ssh_keys]: instance.ssh_keys.map((key) => key.trim()).join('\n') || null,
    [cloud_init_params.dns]: instance.dns_servers.join(' ') || null,
  }),
  osparams_private: ({ user_data }) => ({ [cloud_init_params.user_data]: user_data || null }),
};

function changedParameters(present: Instance | null, wanted: Instance): Record<string, Values> {
  const sets = Object.entries(parameter_sets).map(
    ([key, of]) => [key, changedEntries(present ? of(present) : {}, of(wanted), 'default')] as const,
  );
  return Object.fromEntries(sets.filter(([, changes]) => !isEmpty(changes)));
}

export function creation(wanted: Instance): OpInput {
  validate(wanted);
  const { image, os, disk, cloud_init = Boolean(image) || hasCloudInitData(wanted) } = wanted;
  const parameters = changedParameters(null, { ...wanted, cloud_init });
  return {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    instance_name: wanted.name,
    ...projectParam(wanted),
    skein_description: wanted.description || null,
    os_type: os,
    no_install: !os && !image,
    disk_template: wanted.disk_template ?? (disk.length === 0 ? 'diskless' : null),
    disks: disk.map(newDisk),
    nics: wanted.nic.map(newNic),
    // An earlier release would refuse even an empty list.
    ...(wanted.device.length > 0 && {
      skein_devices: wanted.device.flatMap((block) => deviceRequests(block)),
    }),
    hypervisor: wanted.hypervisor,
    group_name: wanted.node_group,
    tags: tagsOf(wanted),
    start: wanted.running,
    ...parameters,
    ...(image && { osparams: { ...parameters['osparams'], [os_image_param]: image } }),
  };
}

/**
 * None of the opcodes reinstalls or restarts the guest.
 * @throws Error if the change is impossible or would lose data
 */
export function changes(present: Instance, wanted: Instance): OpInput[] {
  validate(wanted);
  const differs = (key: keyof Instance): boolean => wanted[key] !== present[key];
  if (differs('hypervisor'))
    throw new Error(`the hypervisor of ${present.name} is ${present.hypervisor}, and cannot be changed`);
  const op = (verb: string, params: Values = {}): OpInput => ({
    OP_ID: `OP_INSTANCE_${verb}`,
    instance_name: present.id,
    ...params,
  });
  const { changes: disks, growth } = diskChanges(present, wanted);
  const nics = nicChanges(present, wanted);
  const skein_devices = deviceChanges(present, wanted);
  const settings = {
    ...changedParameters(present, wanted),
    ...(disks.length + nics.length > 0 && { disks, nics, hotplug_if_possible: true }),
    ...(skein_devices.length > 0 && { skein_devices }),
    ...(differs('description') && { skein_description: wanted.description }),
    ...(differs('os') && { os_name: wanted.os }),
  };
  const move = wanted.project != null && differs('project') && op('SET_PROJECT', { project: wanted.project });
  const stops = present.running && !wanted.running;
  const present_tags = [...tagsOf(present), ...(stops && present.is_stopped_by_drain ? [drain_tag] : [])];
  return [
    stops && op('SHUTDOWN', { timeout: wanted.shutdown_timeout_s }),
    // An instance must leave its project before its NICs change. It enters a project only afterwards, further
    // down.
    !wanted.project && move,
    // Growing addresses a disk by its position, so it must come before any removal.
    ...growth.map((params) => op('GROW_DISK', params)),
    !isEmpty(settings) && op('SET_PARAMS', settings),
    differs('disk_template') && op('SET_PARAMS', { disk_template: wanted.disk_template }),
    ...diskMoves(present, wanted).map((params) => op('MOVE_DISK', params)),
    Boolean(wanted.project) && move,
    ...tagChanges(
      'instance',
      present.id,
      present_tags,
      missingFrom(present.foreign_tags ?? [], tagsOf(wanted)),
    ),
    differs('name') && op('RENAME', { new_name: wanted.name }),
    !present.running && wanted.running && op('STARTUP'),
  ].filter((each) => each !== false);
}

export function removal({ id, shutdown_timeout_s }: Instance): OpInput {
  return { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: id, shutdown_timeout: shutdown_timeout_s };
}
