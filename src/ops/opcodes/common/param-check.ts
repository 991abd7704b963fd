/**
 * Checks and merges of parameter sets (hvparams, beparams, ...): names and types after the table of defaults, the
 * value `default` takes a setting back. Ganeti's spellings are understood: numbers as text, sizes like `256m`,
 * yes and no.
 */

import {
  default_beparams,
  default_diskparams,
  default_hvparams,
  default_ndparams,
  default_nicparams,
} from '../../../config/defaults.ts';
import type { Cluster, Instance, Params } from '../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../config/params.ts';
import { cpu_mask_grammar, cpuMaskProblem, parseCpuMask } from '../../../drivers/cpu-mask.ts';
import { kvmConflicts, kvmValueProblem } from '../../../drivers/hypervisor/kvm/kvm-parameters.ts';
import { parseVlans, vlan_grammar } from '../../../drivers/vlan.ts';
import { shorten, wrongInput } from '../../params.ts';

type Scalar = Params[string];
/** By hypervisor, disk template or whatever else has sets of its own. */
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
      // `no_kernel_path` is how Ganeti's users empty a text.
      if (value === false) return '';
      if (typeof value === 'number') return String(value);
      return typeof value === 'string' ? value : undefined;
  }
}

/** Those that begin like what was typed, if any do: a hypervisor has sixty. */
function likely(typed: string, names: readonly string[]): string {
  const alike = names.filter((name) => name.slice(0, 3) === typed.slice(0, 3));
  return alike.length > 0 ? `${alike.join(', ')}, …` : names.join(', ');
}

function checkLike(what: string, model: Params, given: Params): Params {
  const checked: Record<string, Scalar> = {};
  for (const [key, value] of Object.entries(given)) {
    const like = Object.hasOwn(model, key) ? model[key] : undefined;
    if (like === undefined)
      throw wrongInput(
        `unknown ${what} parameter ${JSON.stringify(key)}: expected one of ${likely(key, Object.keys(model))}`,
      );
    const read = value === 'default' || value === null ? 'default' : readLike(like, value);
    if (read === undefined)
      throw wrongInput(`${what} parameter ${key} is ${shorten(value)}: expected a ${typeof like}`);
    checked[key] = read;
  }
  return checked;
}

/** Those that there are; which are enabled is the cluster's to say. */
export const known_hypervisors: readonly string[] = Object.keys(default_hvparams);

/** For hypervisors that have a table of defaults. */
export function checkHvParams(hypervisor: string, given: Params): Params {
  const model = default_hvparams[hypervisor];
  if (model === undefined) return given;
  // A migration reads it whatever the hypervisor, also where Ganeti has no default for it.
  const checked = checkLike(`${hypervisor} hypervisor`, { ...model, migration_caps: '' }, given);
  const { cpu_mask = 'default' } = checked;
  if (cpu_mask !== 'default' && cpu_mask !== '' && parseCpuMask(String(cpu_mask)) === null)
    throw wrongInput(
      `${hypervisor} hypervisor parameter cpu_mask is ${shorten(cpu_mask)}: expected ${cpu_mask_grammar}`,
    );
  return checked;
}

/** By hypervisor. @throws OpError `wrong_input`, also for one that there is none of */
export function checkHvParamSets(given: ParamSets): ParamSets {
  const unknown = Object.keys(given).find((name) => !known_hypervisors.includes(name));
  if (unknown !== undefined)
    throw wrongInput(
      `unknown hypervisor ${shorten(unknown)}: expected one of ${known_hypervisors.join(', ')}`,
    );
  const checked = mapValues(given, (set, hypervisor) => checkHvParams(hypervisor, set));
  // Those of an instance are judged by its node; these would be by nobody until guests fail to start.
  for (const [key, value] of Object.entries(mergeParams({}, checked['kvm'] ?? {}))) {
    const problem = kvmValueProblem(key, value);
    if (problem !== null) throw wrongInput(`kvm ${problem}`);
  }
  return checked;
}

/** A mask for each virtual CPU has as many as the instance. @throws OpError `wrong_input` */
export function checkCpuMask(
  cluster: Cluster,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'beparams'>,
): void {
  const { cpu_mask } = fillHvParams(cluster, instance);
  const problem = cpuMaskProblem(cpu_mask, fillBeParams(cluster, instance).vcpus);
  if (problem !== null) throw wrongInput(`${instance.hypervisor} hypervisor parameter ${problem}`);
}

/** Now, rather than when its guest is to be started after a failure. @throws OpError `wrong_input` */
export function checkHvConflicts(
  cluster: Pick<Cluster, 'hvparams' | 'os_hvp' | 'uid_pool'>,
  instance: Pick<Instance, 'name' | 'hypervisor' | 'os' | 'hvparams' | 'disk_template'>,
): void {
  if (instance.hypervisor !== 'kvm') return;
  const filled = fillHvParams(cluster, instance);
  if (filled['security_model'] === 'pool' && !cluster.uid_pool?.length)
    throw wrongInput(
      `instance ${instance.name}: hypervisor parameter security_model="pool": expected users in the cluster's uid_pool: gnt-cluster modify --uid-pool FIRST-LAST`,
    );
  const [conflict] = kvmConflicts(filled, instance.disk_template);
  if (conflict !== undefined)
    throw wrongInput(`instance ${instance.name}: ${conflict.text}; give it another value with -H`);
}

/** `memory` stays as it is: it stands for both. Sizes become MiB. */
export function checkBeParams(given: Params): Params {
  const memory = ['memory', 'maxmem', 'minmem'];
  const sizes: Record<string, Scalar> = {};
  for (const key of memory) {
    const value = given[key];
    if (value === undefined) continue;
    const mib = value === 'default' || value === null ? 'default' : sizeMib(value);
    if (mib === null)
      throw wrongInput(
        `backend parameter ${key} is ${shorten(value)}: expected a size in MiB, or such as 512m or 2g`,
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
    throw wrongInput(`backend parameter vcpus is ${checked.vcpus}: expected an integer from 1 to 1024`);
  }
  return checked;
}

/** Ganeti's, and QEMU's own network for hosts without root. */
export const nic_modes = ['bridged', 'routed', 'openvswitch', 'user'] as const;

/** @throws OpError `wrong_input` */
export function checkVlan(vlan: string): void {
  if (parseVlans(vlan) === null)
    throw wrongInput(`nic parameter vlan is ${shorten(vlan)}: expected ${vlan_grammar}`);
}

export function checkNicParams(given: Params): Params {
  const checked = checkLike('nic', { ...default_nicparams }, given);
  const modes = [...nic_modes, 'default'];
  if (checked.mode !== undefined && !modes.includes(String(checked.mode))) {
    throw wrongInput(`nic parameter mode is ${shorten(checked.mode)}: expected one of ${modes.join(', ')}`);
  }
  const { vlan = 'default' } = checked;
  if (vlan !== 'default') checkVlan(String(vlan));
  return checked;
}

export function checkNdParams(given: Params): Params {
  return checkLike('node', default_ndparams, given);
}

const most_resync_kib_s = 100 * 1024 * 1024;

/** For templates that have a table of defaults. */
export function checkDiskParams(template: string, given: Params): Params {
  const model = default_diskparams[template];
  if (model === undefined) return given;
  const checked = checkLike(`${template} disk`, model, given);
  const rate = checked['resync-rate'];
  if (typeof rate === 'number' && (!Number.isSafeInteger(rate) || rate < 0 || rate > most_resync_kib_s))
    throw wrongInput(
      `${template} disk parameter resync-rate is ${rate}: expected KiB a second, from 0 (no limit) to ${most_resync_kib_s}`,
    );
  return checked;
}

/** By disk template; Ganeti's clients say `drbd` for `mirror`. */
export function checkDiskParamSets(given: ParamSets): ParamSets {
  const { drbd, ...own } = given;
  const sets = drbd ? { ...own, mirror: { ...drbd, ...own['mirror'] } } : own;
  return mapValues(sets, (set, template) => checkDiskParams(template, set));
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

/** {@link mergeParams} of sets that have names. */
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
