/**
 * Pure rules for the instance settings that project members may choose. None of these settings affects a host
 * or another guest.
 */

import type { StateView } from '../../config/api.ts';
import { deviceQuota } from '../../config/devices/pools.ts';
import { isTemplateName, templateOf, usesProviders } from '../../config/disk-templates.ts';
import { member_values } from '../../config/hypervisors/host-access.ts';
import {
  cloud_init_params,
  os_image_param,
  os_iso_params,
  user_data_params,
} from '../../config/instances/os-parameters.ts';
import type { Nic } from '../../config/model.ts';
import { namesRates } from '../../config/networks/nic-rates.ts';
import { fillHvParams } from '../../config/params.ts';
import { usablePools } from '../../config/projects/pool-usage.ts';
import { clusterOf } from '../opcodes/common/lookup.ts';
import { device_changes } from '../opcodes/device/device-params.ts';
import { disk_changes, nic_changes } from '../opcodes/instance/instance-devices.ts';
import { isObject, shorten, wrongInput } from '../params.ts';
import { needOwn, ownDisk, usableImage, usableNetwork, usableSecurityGroup } from './object-rules.ts';
import { namesOwnPool } from './own-pool.ts';
import { among, fields, harmless, malformed, type Rule, type Rules, reserved, unavailable } from './scope.ts';

const max_timeout_s = 600;

export const all = (names: readonly string[], rule: Rule = harmless): Rules =>
  Object.fromEntries(names.map((name) => [name, rule]));

/**
 * Timeouts are limited because a waiting job holds the shared lock of its node, and so delays that node's
 * maintenance.
 */
export const timeout: Rule = (seconds, _scope, what) => {
  if (Number(seconds) > max_timeout_s) throw reserved(`${what} with more than ${max_timeout_s} seconds`);
  return seconds;
};

/** Returns whether this instance tag controls placement, automatic repair or memory ballooning. */
export function isPolicyTag(state: StateView, tag: string): boolean {
  const prefixes = clusterOf(state).tags.flatMap(
    (each) => /^htools:(?:iextags|desiredlocation):(.+)/.exec(each)?.[1] ?? [],
  );
  return /^(skein|ganeti|htools):/i.test(tag) || prefixes.some((prefix) => tag.startsWith(prefix));
}

/**
 * Whether placement, repair, ballooning, replication or one of the cluster's own backup schedules acts on
 * this tag of an instance.
 */
export function isControlTag(state: StateView, tag: string): boolean {
  const schedules = state.list('backup_schedules').filter(({ project }) => project === undefined);
  return (
    isPolicyTag(state, tag) ||
    [...schedules, ...state.list('replication_rules')].some(({ tags }) => tags.includes(tag))
  );
}

export const tag: Rule = (value, { state }) => {
  if (isControlTag(state, String(value))) throw reserved(`the tag ${shorten(value)}`);
  return value;
};

/** Members may not use the disk templates that take over a device of the host or run a provider's scripts. */
export const diskTemplate: Rule = (name) => {
  if (isTemplateName(name) && (usesProviders(name) || templateOf(name).adoption === 'only'))
    throw reserved(`the disk template ${name}`);
  return name;
};

export const be_rules: Rules = all(['memory', 'maxmem', 'minmem', 'vcpus']);

const choice = (...values: readonly string[]): Rule => among('default', '', ...values);

export const hv_rules: Rules = Object.fromEntries(
  [...member_values].map(([name, values]) => [name, values === 'any' ? harmless : choice(...values)]),
);

/** A new instance may inherit a boot loader, which reads the member's disk as root on the host. */
export function refuseBootLoader(state: StateView, chosen: unknown, os = ''): void {
  const cluster = clusterOf(state);
  const hypervisor = cluster.enabled_hypervisors.find((name) => chosen == null || name === chosen);
  if (hypervisor && fillHvParams(cluster, { hypervisor, os, hvparams: {} })['use_bootloader'] === true)
    throw reserved(`the hypervisor ${hypervisor} while it has use_bootloader set`);
}

const imageOrNone: Rule = (name, scope, what) => {
  const removes = name === 'default' && scope.op.OP_ID === 'OP_INSTANCE_SET_PARAMS';
  return name === '' || removes ? name : usableImage(name, scope, what);
};

/** All other OS parameters are for scripts that run as root on a host. */
export const os_rules: Rules = {
  ...all(Object.values(cloud_init_params)),
  ...all([os_image_param, ...os_iso_params], imageOrNone),
};
export const private_os_rules: Rules = all(user_data_params);

/** Removes null fields. Ganeti's clients send null for the fields of a new device that they do not set. */
const withoutNulls = (device: unknown): unknown =>
  isObject(device)
    ? Object.fromEntries(Object.entries(device).filter(([, value]) => value !== null))
    : device;

export const usablePool: Rule = (name, { state, project }) => {
  if (usablePools(clusterOf(state), project).some((pool) => pool.name === name)) return name;
  throw unavailable('storage pool', name);
};

const grantedDevicePool: Rule = (name, { project }) => {
  if (typeof name === 'string' && deviceQuota(project, name) !== undefined) return name;
  throw unavailable('device pool', name);
};

/** An address is not allowed, because it would choose a node, and a device that another tenant has used. */
export const newDevice: Rule = fields('the device parameter', { pool: grantedDevicePool, count: harmless });

export const deviceChanges: Rule = (changes, scope, what) => {
  const read = device_changes.read(changes);
  if (read === undefined) throw malformed(what, device_changes.expected);
  return read.map((change) =>
    change[0] === 'add' ? ['add', -1, newDevice(change[2], scope, what)] : change,
  );
};

export const pool_choice_rules: Rules = {
  pool: usablePool,
  pool_map(map, scope, what) {
    if (!isObject(map)) throw malformed(what, 'an object');
    for (const name of Object.values(map)) usablePool(name, scope, what);
    return map;
  },
};

const diskPool: Rule = (name, scope, what) => {
  usablePool(name, scope, what);
  if (namesOwnPool(scope.state, scope.op, name)) return name;
  throw wrongInput(`choose a disk template that storage pool ${name} can hold, with -t TEMPLATE`);
};

const diskFields = fields('the disk parameter', { ...all(['size', 'mode', 'name']), pool: diskPool });

export const newDisk: Rule = (disk, scope, what) => diskFields(withoutNulls(disk), scope, what);

export const diskChanges: Rule = (value, scope, what) => {
  const changes = disk_changes.read(value);
  if (changes === undefined) throw malformed(what, disk_changes.expected);
  return changes.map(({ verb, which, fields: given }) => {
    if (verb === 'attach')
      return [verb, which, { uuid: ownDisk(given['uuid'] ?? given['name'], scope, what) }];
    return [verb, which, (verb === 'add' ? newDisk : diskFields)(given, scope, what)];
  });
};

const nicFields = fields('the NIC parameter', {
  ...all(['name', 'ip']),
  mac: among('auto', 'generate'),
  network: usableNetwork,
  source_check: among(true, 'true', 'yes', 'default'),
  extra_sources: choice('none'),
  missing_firewall: choice('none'),
  firewall(groups, scope, what) {
    if (!/^(none|default|)$/i.test(String(groups)))
      for (const group of String(groups).split('+')) usableSecurityGroup(group, scope, what);
    return groups;
  },
});

export const newNic: Rule = (nic, scope, what) => nicFields(withoutNulls(nic), scope, what);

const hasLimits = ({ nicparams }: Nic): boolean => namesRates(nicparams) || 'max_connections' in nicparams;

const isExempt = ({ nicparams }: Nic): boolean =>
  nicparams['source_check'] === false || 'extra_sources' in nicparams;

export const nicChanges: Rule = (value, scope, what) => {
  const changes = nic_changes.read(value);
  if (changes === undefined) throw malformed(what, nic_changes.expected);
  // Source checks stop a NIC from sending with foreign MAC and IP addresses. Changing the network would carry
  // an exemption from them to a network for which no administrator has granted it.
  if (
    changes.some((change) => change.verb === 'modify' && 'network' in change.fields) &&
    needOwn(scope).nics.some(isExempt)
  )
    throw reserved('the NIC parameter network on an instance that is exempt from source checks');
  // A new NIC would not have the limits that an administrator has set.
  if (changes.some(({ verb }) => verb !== 'modify') && needOwn(scope).nics.some(hasLimits))
    throw reserved('the NIC changes add and remove on an instance that has traffic limits');
  return changes.map(({ verb, which, fields: given }) => [
    verb,
    which,
    (verb === 'add' ? newNic : nicFields)(given, scope, what),
  ]);
};
