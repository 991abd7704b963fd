/**
 * Checks and merges parameter sets (hvparams, beparams and so on). Names and types are checked against the
 * table of defaults, and the value `default` resets a setting. Ganeti's notations are accepted: numbers as
 * text, sizes like `256m`, and yes or no.
 */

import { levelHasCommand } from '../../../config/commands.ts';
import {
  default_beparams,
  default_diskparams,
  default_ndparams,
  default_nicparams,
} from '../../../config/defaults.ts';
import {
  type DrbdSetting,
  fromGanetiTemplate,
  storageParam,
  templateOf,
  toGanetiTemplate,
  usesDrbd,
} from '../../../config/disk-templates.ts';
import { isLimitName, isLimitValue, largest_limit, no_limits } from '../../../config/disks/disk-limits.ts';
import { checkInheritedParams } from '../../../config/firewall/check-filters.ts';
import { wantsCommonCpu } from '../../../config/hypervisors/common-cpu.ts';
import { cpu_mask_grammar, cpuMaskProblem, parseCpuMask } from '../../../config/hypervisors/cpu-mask.ts';
import { hypervisor_names, hypervisorTraits } from '../../../config/hypervisors/index.ts';
import { type ParameterTable, valueProblem } from '../../../config/hypervisors/parameter.ts';
import type { Cluster, Instance, Params } from '../../../config/model.ts';
import { onlyRates, parseRate, rate_grammar } from '../../../config/networks/nic-rates.ts';
import { default_balloon_params } from '../../../config/nodes/balloon-parameters.ts';
import { switchParamsProblem } from '../../../config/nodes/node-switch.ts';
import { fillBeParams, fillHvParams } from '../../../config/params.ts';
import { checkVolumeGroupName } from '../../../config/validate.ts';
import { parseVlans, vlan_grammar } from '../../../drivers/vlan.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { shorten, wrongInput } from '../../params.ts';
import { checkDrbdParams } from '../disk/drbd-disks.ts';
import { asOpError } from './refusals.ts';

type Scalar = Params[string];
/** Parameter sets by name, such as by hypervisor or by disk template. */
export type ParamSets = { readonly [name: string]: Params };

const size_units: Readonly<Record<string, number>> = { '': 1, m: 1, g: 1024, t: 1024 * 1024 };

/** MiB from a number, or from text such as `512`, `512m`, `2g`; null when it is neither. */
export function sizeMib(value: unknown): number | null {
  if (typeof value === 'number') return Number.isSafeInteger(value) && value > 0 ? value : null;
  const match =
    typeof value === 'string' ? /^(\d+(?:\.\d+)?)\s*(?:([mgt])(?:i?b)?)?$/i.exec(value.trim()) : null;
  if (!match) return null;
  const size = Number(match[1]) * size_units[(match[2] ?? '').toLowerCase()]!;
  return Number.isSafeInteger(size) && size > 0 ? size : null;
}

function readLike(model: Scalar, value: Scalar): Scalar | undefined {
  switch (typeof model) {
    case 'boolean':
      if (typeof value === 'boolean') return value;
      if (/^(yes|true|on|1)$/i.test(String(value))) return true;
      return /^(no|false|off|0)$/i.test(String(value)) ? false : undefined;
    case 'number': {
      const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : value;
      return typeof number === 'number' && Number.isFinite(number) && number >= 0 ? number : undefined;
    }
    default:
      // Ganeti's users empty a string with the prefix `no_`, as in `no_kernel_path`, which arrives here as
      // false.
      if (value === false) return '';
      if (typeof value === 'number') return String(value);
      return typeof value === 'string' ? value : undefined;
  }
}

export function checkLike(what: string, model: Params, given: Params): Params {
  const checked: Record<string, Scalar> = {};
  for (const [key, value] of Object.entries(given)) {
    const like = Object.hasOwn(model, key) ? model[key] : undefined;
    if (like === undefined)
      throw wrongInput(
        `unknown ${what} parameter ${JSON.stringify(key)}: expected one of ${Object.keys(model).join(', ')}`,
      );
    const read = value === 'default' || value === null ? 'default' : readLike(like, value);
    if (read === undefined)
      throw wrongInput(`${what} parameter ${key} is ${shorten(value)}: expected a ${typeof like}`);
    checked[key] = read;
  }
  return checked;
}

const max_suggestions = 5;

/** The names that contain what was typed, or else those that share the longest beginning with it. */
function similarNames(typed: string, names: readonly string[]): readonly string[] {
  let found = names.filter((name) => typed.length >= 3 && name.includes(typed));
  for (let length = Math.min(typed.length, 32); length >= 3 && found.length === 0; length--)
    found = names.filter((name) => name.startsWith(typed.slice(0, length)));
  return found.slice(0, max_suggestions);
}

/** A hypervisor has too many parameters to list them in an error, so this suggests the likely ones. */
function unknownHvParam(hypervisor: string, table: ParameterTable, typed: string): Error {
  const likely = similarNames(typed, Object.keys(table));
  const suggestion = likely.length === 0 ? '' : ` (did you mean ${likely.join(' or ')}?)`;
  return wrongInput(
    `unknown ${hypervisor} hypervisor parameter ${JSON.stringify(typed)}${suggestion}; to see all parameters, run: skein instance list-parameters ${hypervisor}`,
  );
}

/** Checks names and converts types. The parameters of an unknown hypervisor pass unchanged. */
export function checkHvParams(hypervisor: string, given: Params): Params {
  const table = hypervisorTraits(hypervisor)?.params;
  if (table === undefined) return given;
  const unknown = Object.keys(given).find((name) => !Object.hasOwn(table, name));
  if (unknown !== undefined) throw unknownHvParam(hypervisor, table, unknown);
  const model = mapValues(table, ({ type }) => ({ boolean: false, number: 0, string: '' })[type]);
  const in_mib = mapValues(given, (value, name) =>
    table[name]!.is_size ? (sizeMib(value) ?? value) : value,
  );
  const checked = checkLike(`${hypervisor} hypervisor`, model, in_mib);
  const { cpu_mask = 'default' } = checked;
  if (cpu_mask !== 'default' && cpu_mask !== '' && parseCpuMask(String(cpu_mask)) === null)
    throw wrongInput(
      `${hypervisor} hypervisor parameter cpu_mask is ${shorten(cpu_mask)}: expected ${cpu_mask_grammar}`,
    );
  return checked;
}

/**
 * Checks parameter sets by hypervisor.
 * @throws OpError `wrong_input` for an invalid parameter or an unknown hypervisor.
 */
export function checkHvParamSets(given: ParamSets): ParamSets {
  const unknown = Object.keys(given).find((name) => !hypervisor_names.includes(name));
  if (unknown !== undefined)
    throw wrongInput(
      `unknown hypervisor ${shorten(unknown)}: expected one of ${hypervisor_names.join(', ')}`,
    );
  const checked = mapValues(given, (set, hypervisor) => checkHvParams(hypervisor, set));
  // An instance's own values are validated by its node. Defaults are validated here, or a mistake would not
  // show until guests fail to start.
  for (const [hypervisor, set] of Object.entries(checked)) {
    for (const [key, value] of Object.entries(mergeParams({}, set))) {
      const table = hypervisorTraits(hypervisor)!.params;
      if (table[key]?.is_individual)
        throw wrongInput(`${hypervisor} hypervisor parameter ${key} can only be set for one instance`);
      const problem = valueProblem(table, key, value);
      if (problem !== null) throw wrongInput(`${hypervisor} ${problem}`);
    }
  }
  return checked;
}

/**
 * Checks that a `cpu_mask` with one entry per virtual CPU has as many entries as the instance has virtual
 * CPUs.
 * @throws OpError `wrong_input`
 */
export function checkCpuMask(
  cluster: Cluster,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'beparams'>,
): void {
  const { cpu_mask } = fillHvParams(cluster, instance);
  const problem = cpuMaskProblem(cpu_mask, fillBeParams(cluster, instance).vcpus);
  if (problem !== null) throw wrongInput(`${instance.hypervisor} hypervisor parameter ${problem}`);
}

/**
 * Refuses conflicting hypervisor parameters when they are set, so that they do not first show when the guest
 * must start after a failure.
 * @throws OpError `wrong_input`
 */
export function checkHvConflicts(
  cluster: Pick<Cluster, 'hvparams' | 'os_hvp' | 'uid_pool' | 'feature_level'>,
  instance: Pick<Instance, 'name' | 'hypervisor' | 'os' | 'hvparams' | 'disk_template'>,
): void {
  const filled = fillHvParams(cluster, instance);
  if (filled['security_model'] === 'pool' && !cluster.uid_pool?.length)
    throw wrongInput(
      `instance ${instance.name}: security_model=pool needs a UID pool; set one: gnt-cluster modify --uid-pool FIRST-LAST`,
    );
  if (wantsCommonCpu(filled) && !levelHasCommand(cluster.feature_level, 'node-cpus'))
    throw wrongInput(
      `instance ${instance.name}: cpu_type=common needs feature level 3, but the cluster is at level ${cluster.feature_level}; run skein cluster upgrade`,
    );
  const [conflict] = hypervisorTraits(instance.hypervisor)?.conflicts(filled, instance.disk_template) ?? [];
  if (conflict !== undefined)
    throw wrongInput(
      `instance ${instance.name}: ${conflict.text}; change it with -H`,
      invalidParameter(conflict.name),
    );
}

/**
 * Checks backend parameters. `memory` is expanded to `maxmem` and `minmem`, and sizes are converted to MiB.
 */
export function checkBeParams(given: Params): Params {
  const memory = ['memory', 'maxmem', 'minmem'];
  const sizes: Record<string, Scalar> = {};
  for (const key of memory) {
    const value = given[key];
    if (value === undefined) continue;
    const mib = value === 'default' || value === null ? 'default' : sizeMib(value);
    if (mib === null)
      throw wrongInput(
        `backend parameter ${key} is ${shorten(value)}: expected a size such as 512m or 2g (a plain number is in MiB)`,
        invalidParameter(key),
      );
    sizes[key] = mib;
  }
  const { memory: both, ...exact } = sizes;
  const spread = both === undefined ? exact : { maxmem: both, minmem: both, ...exact };
  const rest = Object.fromEntries(Object.entries(given).filter(([key]) => !memory.includes(key)));
  const checked = { ...spread, ...checkLike('backend', { ...default_beparams }, rest) };
  if (
    typeof checked.vcpus === 'number' &&
    (!Number.isSafeInteger(checked.vcpus) || checked.vcpus < 1 || checked.vcpus > 1024)
  ) {
    throw wrongInput(
      `backend parameter vcpus is ${checked.vcpus}: expected an integer from 1 to 1024`,
      invalidParameter('vcpus'),
    );
  }
  return checked;
}

/** Ganeti's NIC modes, plus `user`, which is QEMU's user-mode network for hosts without root privileges. */
export const nic_modes = ['bridged', 'routed', 'openvswitch', 'user'] as const;

/**
 * Checks the syntax of a NIC's `vlan` parameter.
 * @throws OpError `wrong_input` if it is invalid.
 */
export function checkVlan(vlan: string): void {
  if (parseVlans(vlan) === null)
    throw wrongInput(
      `nic parameter vlan is ${shorten(vlan)}: expected ${vlan_grammar}`,
      invalidParameter('vlan'),
    );
}

function checkRate(value: Scalar, name: string): string {
  const rate = value === 'default' ? value : parseRate(String(value));
  if (rate === null) throw wrongInput(`nic parameter ${name} is ${shorten(value)}: expected ${rate_grammar}`);
  return rate;
}

export function checkNicParams(given: Params): Params {
  asOpError(() => checkInheritedParams(given));
  const checked = checkLike('nic', { ...default_nicparams, rate_in: '', rate_out: '' }, given);
  const modes = [...nic_modes, 'default'];
  if (checked.mode !== undefined && !modes.includes(String(checked.mode))) {
    throw wrongInput(`nic parameter mode is ${shorten(checked.mode)}: expected one of ${modes.join(', ')}`);
  }
  const { vlan = 'default' } = checked;
  if (vlan !== 'default') checkVlan(String(vlan));
  return { ...checked, ...mapValues(onlyRates(checked), checkRate) };
}

export function checkNdParams(given: Params): Params {
  const checked = checkLike('node', { ...default_ndparams, ...default_balloon_params }, given);
  const problem = switchParamsProblem(checked);
  if (problem !== null) throw wrongInput(problem);
  return checked;
}

const max_resync_kib_s = 100 * 1024 * 1024;

/**
 * A template without a table of defaults takes any parameter except `fast-path`, and its I/O limits are
 * checked.
 */
export function checkDiskParams(template: string, given: Params): Params {
  const model = default_diskparams[template];
  const known = Object.entries(given).filter(
    ([key]) => model !== undefined || isLimitName(key) || key === 'fast-path',
  );
  const checked = checkLike(
    `${template} disk`,
    { ...model, ...storageParam(template), ...no_limits },
    Object.fromEntries(known),
  );
  checkDiskRanges(`${template} disk`, template, checked);
  if (usesDrbd(template)) checkDrbdParams(checked);
  return { ...given, ...checked };
}

/** LVM's limit. */
const max_stripes = 128;

function checkVolumeParams(what: string, checked: Params): void {
  for (const key of ['stripes', 'spindles']) {
    const count = checked[key];
    if (typeof count === 'number' && (!Number.isInteger(count) || count < 1 || count > max_stripes))
      throw wrongInput(
        `${what} parameter ${key} is ${count}: expected a whole number from 1 to ${max_stripes}`,
      );
  }
  for (const key of ['vg', 'thin-pool'])
    if (checkVolumeGroupName(String(checked[key] ?? '')) !== null)
      throw wrongInput(
        `${what} parameter ${key} is ${shorten(checked[key])}: expected an LVM name, without a slash`,
      );
}

/** Checks the ranges of disk parameters. The values must already have been converted to their types. */
export function checkDiskRanges(what: string, template: string, checked: Params): void {
  const problem = templateOf(template).paramsProblem?.(checked);
  if (problem !== undefined) throw wrongInput(problem);
  const rate = checked['resync-rate'];
  if (typeof rate === 'number' && (!Number.isSafeInteger(rate) || rate < 0 || rate > max_resync_kib_s))
    throw wrongInput(
      `${what} parameter resync-rate is ${rate}: expected 0 (unlimited) to ${max_resync_kib_s} KiB/s`,
    );
  checkVolumeParams(what, checked);
  const { storage = 'default' } = checked;
  if (!['file', 'lvm', 'default'].includes(String(storage)))
    throw wrongInput(`${what} parameter storage is ${shorten(storage)}: expected file or lvm`);
  for (const [key, value] of Object.entries(checked))
    if (isLimitName(key) && value !== 'default' && !isLimitValue(value))
      throw wrongInput(
        `${what} parameter ${key} is ${value}: expected a whole number from 0 (unlimited) to ${largest_limit}`,
      );
}

/** Checks sets of disk parameters, which are keyed by disk template. */
export function checkDiskParamSets(given: ParamSets): ParamSets {
  return mapValues(given, (set, template) => checkDiskParams(template, set));
}

/**
 * Checks sets of disk parameters, and keys them by Skein's names of the disk templates. Values that were
 * given under Ganeti's name for a template are merged with those under Skein's name.
 */
export function ownDiskParamSets(given: ParamSets, cluster: DrbdSetting): ParamSets {
  const sets: Record<string, Params> = {};
  for (const name of Object.keys(given)) {
    const own = fromGanetiTemplate(name, cluster);
    sets[own] = { ...given[toGanetiTemplate(own, cluster)], ...given[own] };
  }
  return checkDiskParamSets(sets);
}

/** The set after a change; `default` (and null) removes a key, so that it is inherited again. */
export function mergeParams(before: Params, changes: Params): Params {
  const merged: Record<string, Scalar> = { ...before };
  for (const [key, value] of Object.entries(changes)) {
    if (value === 'default' || value === null) delete merged[key];
    else merged[key] = value;
  }
  return merged;
}

/** Applies {@link mergeParams} to each named parameter set. */
export function mergeByName(before: ParamSets, changes: ParamSets): ParamSets {
  return { ...before, ...mapValues(changes, (set, key) => mergeParams(before[key] ?? {}, set)) };
}

export function mapValues<T, U>(
  object: { readonly [key: string]: T },
  map: (value: T, key: string) => U,
): { readonly [key: string]: U } {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
}

/** Ganeti's way of reporting a change: [`group/key`, new value]. */
export function changedParams(group: string, changes: Params): readonly (readonly [string, unknown])[] {
  return Object.entries(changes).map(([key, value]) => [`${group}/${key}`, value] as const);
}
