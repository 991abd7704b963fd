/**
 * Parses and merges the parameters `hv_state` and `disk_state` of the cluster, of groups and of nodes. The
 * value `default` resets one setting.
 */

import { disk_state_keys, hv_state_keys } from '../../../config/defaults.ts';
import { disk_state_templates } from '../../../config/disk-templates.ts';
import { hypervisor_names } from '../../../config/hypervisors/index.ts';
import type { Params, StaticState } from '../../../config/model.ts';
import { isObject, nullable, type Param } from '../../params.ts';
import { mapValues, mergeByName, type ParamSets, sizeMib } from './param-check.ts';

/**
 * Reads every value of an object. Returns undefined if any key or value is invalid.
 * @param keys The allowed keys, or null to allow any key.
 */
function readEach<T>(
  value: unknown,
  keys: readonly string[] | null,
  read: (each: unknown) => T | undefined,
): Readonly<Record<string, T>> | undefined {
  if (!isObject(value) || Object.keys(value).some((key) => keys?.includes(key) === false)) return undefined;
  const all = mapValues(value, read);
  return Object.values(all).includes(undefined) ? undefined : (all as Record<string, T>);
}

function readAmount(value: unknown): Params[string] | undefined {
  if (value === 'default' || value === null) return 'default';
  return value === 0 || value === '0' ? 0 : (sizeMib(value) ?? undefined);
}

const hvState: Param<ParamSets> = {
  expected: `integers for ${hv_state_keys.join(', ')}, per hypervisor (${hypervisor_names.join(', ')})`,
  required: true,
  read: (value) => readEach(value, hypervisor_names, (set) => readEach(set, hv_state_keys, readAmount)),
};

const diskState: Param<Readonly<Record<string, ParamSets>>> = {
  expected: `sizes in MiB for ${disk_state_keys.join(', ')}, per storage type (${disk_state_templates.join(', ')}) and name`,
  required: true,
  read: (value) =>
    readEach(value, disk_state_templates, (named) =>
      readEach(named, null, (set) => readEach(set, disk_state_keys, readAmount)),
    ),
};

/** Entries to include in an opcode's parameter table. */
export const state_params = { hv_state: nullable(hvState), disk_state: nullable(diskState) };

/** The parsed values of {@link state_params}. */
export interface StateChange {
  readonly hv_state: ParamSets | null;
  readonly disk_state: Readonly<Record<string, ParamSets>> | null;
}

/** Returns the fields that change. Ganeti's commands send `{}` to mean no change. */
export function changedState(before: StaticState, { hv_state, disk_state }: StateChange): StaticState {
  const { hv_state_static: hv = {}, disk_state_static: disk = {} } = before;
  const disks = mapValues(disk_state ?? {}, (sets, template) => mergeByName(disk[template] ?? {}, sets));
  return {
    ...(hv_state && Object.keys(hv_state).length > 0 ? { hv_state_static: mergeByName(hv, hv_state) } : {}),
    ...(Object.keys(disks).length > 0 ? { disk_state_static: { ...disk, ...disks } } : {}),
  };
}

/**
 * Merges the state of the cluster, a group and a node. Later arguments override earlier ones, value by value.
 */
export function inheritedState(...levels: readonly StaticState[]): StaticState {
  let all: StaticState = {};
  for (const { hv_state_static: hv_state = null, disk_state_static: disk_state = null } of levels)
    all = { ...all, ...changedState(all, { hv_state, disk_state }) };
  return all;
}
