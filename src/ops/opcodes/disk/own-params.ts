/** The parameters that a disk stores itself. They override those of its node group and of the cluster. */

import {
  setsFastPath,
  storageParam,
  template_names,
  templateOf,
  usesDrbd,
} from '../../../config/disk-templates.ts';
import { isLimitName, no_limits, setsLimits } from '../../../config/disks/disk-limits.ts';
import type { Cluster, Disk, Params } from '../../../config/model.ts';
import { hasPools } from '../../../config/storage/pool-kinds.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { checkDiskRanges, checkLike, mergeParams } from '../common/param-check.ts';
import { checkDrbdParams } from './drbd-disks.ts';

/**
 * Returns the parameters that a disk of this template may have. Each has an example value, which determines
 * its type.
 */
function allowedFor(template: string): Params {
  const { params, own_params } = templateOf(template);
  return {
    ...params,
    ...own_params,
    ...storageParam(template),
    ...no_limits,
    ...(hasPools(template) && { pool: '' }),
  };
}

/**
 * Returns the fields of a disk request that are not listed in `standard`. Null values are dropped, because
 * Ganeti's clients send null for fields that are not set.
 */
export function readOwnParams(
  what: string,
  given: Record<string, unknown>,
  standard: readonly string[],
): Params | undefined {
  const entries = Object.entries(given).filter(([key, value]) => !standard.includes(key) && value !== null);
  for (const [key, value] of entries)
    if (!['string', 'number', 'boolean'].includes(typeof value))
      throw wrongInput(`${what}: ${shorten(key)} is ${shorten(value)}: expected a string, number or boolean`);
  return entries.length === 0 ? undefined : (Object.fromEntries(entries) as Params);
}

/**
 * Refuses a misspelled field before a job is created. It accepts the fields of all templates, because the
 * template is not certain yet: it may be the cluster's default, or an alias.
 */
export function refuseUnknownFields(what: string, template: string | null, given: Params = {}): void {
  if (template === null ? 'provider' in given : templateOf(template).any_params) return;
  const unknown = Object.keys(given).find(
    (key) => !template_names.some((each) => Object.hasOwn(allowedFor(each), key)),
  );
  if (unknown === undefined) return;
  const expected = ['size', 'mode', 'name', ...Object.keys(allowedFor(template ?? ''))];
  throw wrongInput(`${what}: unknown field ${shorten(unknown)}: expected ${expected.join(', ')}`);
}

/** Refuses a parameter that the template does not have, and converts the values to their types. */
export function checkOwnParams(what: string, template: string, given: Params = {}): Params {
  const allowed = allowedFor(template);
  const entries = Object.entries(given);
  const others = entries.filter(([key]) => !Object.hasOwn(allowed, key));
  if (others.length > 0 && !templateOf(template).any_params)
    throw wrongInput(
      `${what}: unknown field ${JSON.stringify(others[0]![0])} for disk template ${template}: expected ${['size', 'mode', 'name', ...Object.keys(allowed)].join(', ')}`,
    );
  const known = Object.fromEntries(entries.filter(([key]) => Object.hasOwn(allowed, key)));
  const checked = checkLike(what, allowed, known);
  checkDiskRanges(what, template, checked);
  if (usesDrbd(template)) checkDrbdParams(checked);
  return mergeParams({}, { ...Object.fromEntries(others), ...checked });
}

/**
 * Returns the parameters that a new disk stores: its own, and the inherited ones that must not change while
 * the volume exists.
 */
export function paramsToStore(template: string, own: Params, inherited: Params): Params | undefined {
  const fixed = (templateOf(template).fixed_params ?? []).flatMap((key) =>
    inherited[key] === undefined ? [] : [[key, inherited[key]]],
  );
  const stored = { ...Object.fromEntries(fixed), ...own };
  return Object.keys(stored).length === 0 ? undefined : stored;
}

/** Whether a running guest gets a change of this parameter without a restart. */
export const appliesAtOnce = (key: string): boolean => isLimitName(key) || key === 'resync-rate';

/** Whether the parameter was used to create the volume, or says where it is. */
function isFixed(template: string, key: string): boolean {
  const { fixed_params = [], own_params = {} } = templateOf(template);
  if (key === 'pool' && hasPools(template)) return true;
  return fixed_params.includes(key) || Object.hasOwn({ ...own_params, ...storageParam(template) }, key);
}

/** The parameters of a disk after a change, in which `default` removes one. */
export function changeOwnParams(
  what: string,
  { dev_type, params = {} }: Pick<Disk, 'dev_type' | 'params'>,
  changes: Params,
): Params | undefined {
  const removed = Object.keys(changes).filter((key) => changes[key] === 'default' && key in params);
  const without = (set: Params): Params =>
    Object.fromEntries(Object.entries(set).filter(([key]) => !removed.includes(key)));
  // Removed parameters are not checked, so that a disk can drop a parameter that it kept from its former
  // template.
  const after = { ...without(params), ...checkOwnParams(what, dev_type, without(changes)) };
  const fixed = Object.keys(changes).find((key) => isFixed(dev_type, key) && after[key] !== params[key]);
  if (fixed !== undefined)
    throw wrongInput(`${what}: ${fixed} cannot be changed, because the volume was created with it`);
  return Object.keys(after).length === 0 ? undefined : after;
}

/** The parameters that a new disk of `template` takes over from the disk that it replaces. */
export function carriedParams(
  { dev_type, params = {} }: Pick<Disk, 'dev_type' | 'params'>,
  template: string,
): Params {
  const allowed = allowedFor(template);
  const takes_all = dev_type === template && templateOf(template).any_params;
  return Object.fromEntries(
    Object.entries(params).filter(([key]) => takes_all || Object.hasOwn(allowed, key)),
  );
}

/**
 * Whether the parameter selects storage or credentials. Parameters that only a storage provider knows are
 * assumed to do so.
 */
export function selectsStorage(template: string, key: string): boolean {
  const { storage_params = [], on_lvm } = templateOf(template);
  if (on_lvm !== undefined && templateOf(on_lvm).storage_params?.includes(key)) return true;
  return storage_params.includes(key) || !Object.hasOwn(allowedFor(template), key);
}

/** Like {@link carriedParams}, but the cluster that imports an export decides where the volumes go. */
export function restoredParams(disk: Pick<Disk, 'dev_type' | 'params'>, template: string): Params {
  const { fixed_params = [], params = {}, providers } = templateOf(template);
  // A disk's other parameters are meaningless without its provider.
  const is_inherited = (key: string): boolean =>
    !providers && fixed_params.includes(key) && Object.hasOwn(params, key);
  return Object.fromEntries(
    Object.entries(carriedParams(disk, template)).filter(([key]) => !is_inherited(key)),
  );
}

export function needLevel(what: string, { feature_level }: Pick<Cluster, 'feature_level'>, needed = 3): void {
  if (feature_level >= needed) return;
  throw new OpError(
    'OpPrereqError',
    `${what} need feature level ${needed}, but the cluster is at level ${feature_level}; run skein cluster upgrade`,
    'wrong_state',
  );
}

/**
 * Refuses a disk's own parameters below feature level 3. The state machine would refuse them too, but only
 * after the volume has been created.
 */
export function needLevelForParams(cluster: Cluster, params: Params | undefined): void {
  if (params !== undefined) needLevel(`a disk's own parameters (${Object.keys(params).join(', ')})`, cluster);
  if (setsFastPath(params)) needLevel('disks with the parameter fast-path', cluster, 6);
}

/**
 * Refuses `diskparams` of the cluster or a group that the feature level does not have, because an older agent
 * would ignore them.
 */
export function needLevelForDefaults(cluster: Cluster, diskparams: Cluster['diskparams'] | null): void {
  if (setsLimits(diskparams ?? {})) needLevel('I/O limits', cluster);
  if (setsFastPath(diskparams?.['mirror'])) needLevel('disks with the parameter fast-path', cluster, 6);
}
