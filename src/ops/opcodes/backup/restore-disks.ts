/**
 * Computes the disks of an instance that is created from a backup, with the parameters that they had. The
 * functions are pure.
 */

import type { StateView } from '../../../config/api.ts';
import { clusterParameter } from '../../../config/cluster/cluster-parameters.ts';
import { templateOf } from '../../../config/disk-templates.ts';
import type { Instance, Params } from '../../../config/model.ts';
import { fillDiskParams } from '../../../config/params.ts';
import { shorten, wrongInput } from '../../params.ts';
import type { StoredBackup } from '../../verbs/backup-verbs.ts';
import { clusterOf } from '../common/lookup.ts';
import { checkPoolMap, type PoolChoice, paramsOfCopy, poolOfCopy } from '../disk/copied-pool.ts';
import { carriedParams, selectsStorage } from '../disk/own-params.ts';
import type { DiskRequest } from '../instance/instance-spec.ts';

export interface Trust extends PoolChoice {
  readonly trust_settings: boolean;
  /**
   * If true, the backup's disk parameters that select storage or credentials are dropped, so that the disks
   * inherit this cluster's defaults.
   */
  readonly default_storage: boolean;
}

/** The sets of parameters that an administrator of this cluster has chosen. */
function knownParams(state: StateView, template: string, original: Instance | undefined): readonly Params[] {
  const vg = clusterParameter(clusterOf(state), 'volume_group_name');
  return [
    ...(vg ? [{ vg, metavg: vg }] : []),
    ...state.list('groups').map((group) => fillDiskParams(clusterOf(state), group, template)),
    ...(original?.disks ?? []).map((uuid) => state.get('disks', uuid)?.params ?? {}),
  ];
}

/**
 * Returns the disks to create. Unknown storage parameters are refused, because anyone with write access to
 * the backup target could otherwise put a disk into another tenant's pool, or use another tenant's key.
 * @param original The instance that was backed up, if it still exists.
 * @throws OpError if a parameter needs `trust_settings`.
 */
export function restoredDisks(
  state: StateView,
  { settings, inherited_params }: Pick<StoredBackup, 'settings' | 'inherited_params'>,
  template: string,
  original: Instance | undefined,
  trust: Trust,
): readonly DiskRequest[] {
  const { trust_settings, default_storage } = trust;
  checkPoolMap(state, trust, settings.disks);
  const known = knownParams(state, template, original);
  return settings.disks.flatMap(({ size, mode, name, role, pool, params = {} }, at): DiskRequest[] => {
    if (role !== undefined) return [];
    // A disk's other parameters are meaningless without its provider.
    const inherited = templateOf(template).providers ? [] : (inherited_params?.[at] ?? []);
    const saved = { dev_type: settings.disk_template, params, pool };
    const carried = Object.entries(carriedParams(saved, template)).filter(
      ([key]) => !selectsStorage(template, key) || !(default_storage || inherited.includes(key)),
    );
    const kept = Object.entries(paramsOfCopy(state, saved, template, trust, Object.fromEntries(carried)));
    // The name of one of this cluster's pools needs no trust, unlike that of a pool in Ceph.
    const trusted: readonly Params[] = [...known, { pool: poolOfCopy(state, saved, template, trust) ?? '' }];
    const unknown = kept.filter(
      ([key, value]) => selectsStorage(template, key) && !trusted.some((set) => set[key] === value),
    );
    if (unknown.length > 0 && !trust_settings)
      throw wrongInput(
        `disk ${at} of the backup has parameters that select storage or credentials (${unknown.map(([key, value]) => `${key}=${shorten(value)}`).join(', ')}); if they are right, repeat the command with --trust-settings, or use this cluster's with --default-storage`,
      );
    return [{ size_mib: size, mode, name, ...(kept.length > 0 && { params: Object.fromEntries(kept) }) }];
  });
}
