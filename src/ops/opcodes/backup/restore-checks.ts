/**
 * Pure checks of whether a backup fits the disks that it will be written to, and whether its settings can be
 * trusted.
 */

import { disksOf } from '../../../config/copies/survivors.ts';
import { isSafeValue } from '../../../config/hypervisors/host-access.ts';
import { hypervisorTraits } from '../../../config/hypervisors/index.ts';
import type { Instance, Params } from '../../../config/model.ts';
import type { TableReader } from '../../../config/store/table-reader.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { type DiskMatch, type MatchOptions, matchDisks } from '../disk/match-disks.ts';

/** Matches the disks of a backup with those of the instance that it is written to. */
export function matchBackup(
  state: Pick<TableReader, 'get'>,
  saved: InstanceBackup['disks'],
  instance: Instance,
  options: Omit<MatchOptions, 'isDetached'>,
): DiskMatch {
  const isDetached = (uuid: string): boolean => state.get('disks', uuid)?.detached !== undefined;
  return matchDisks(saved, disksOf(state, instance), { ...options, isDetached });
}

/**
 * Returns the names of the hypervisor parameters in a backup that can give its guest files, devices or
 * privileges of the host. Anyone with write access to the backup's storage could have set them.
 * @param trusted The parameters of the instance that was backed up, if it still exists.
 */
export function hostSettings(
  { hypervisor, hvparams }: Pick<InstanceBackup, 'hypervisor' | 'hvparams'>,
  trusted: Params,
): readonly string[] {
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  return Object.keys(hvparams).filter((name) => {
    const value = hvparams[name];
    if (value === trusted[name] || !Object.hasOwn(table, name)) return false;
    return !isSafeValue(table[name]!, value!);
  });
}
