/** The API methods that describe and check backup targets. */

import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import type { BackupTarget } from '../../../config/backups/backups.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { needs } from '../../base/api/bearer.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import { readState } from '../../base/api/read-state.ts';
import { listTarget, openForListing, warningOf, worldOf } from './methods.ts';
import type { StoreWorld } from './stores.ts';
import { whyReadOnly } from './target-owner.ts';

export interface TargetSettings extends Pick<BackupTarget, 'name' | 'kind' | 'location'> {
  readonly node: string | null;
  readonly region: string | null;
  readonly access_key: string | null;
  readonly encrypted: boolean;
  readonly compress: boolean;
  readonly format: NonNullable<BackupTarget['format']>;
  /** Whether the target's schedules also save the cluster's configuration. */
  readonly config_backup: boolean;
  /** In seconds. */
  readonly timeout: number;
  readonly warning: string | null;
}

export interface TargetCheck {
  /**
   * Why the target cannot be read, or null if it can. If there is an error, the other fields are meaningless.
   */
  readonly error: string | null;
  /** True if another cluster owns the target, so that this cluster only reads it. */
  readonly other_owner: boolean;
  readonly backups: number;
  /** The number of backups that lack a file or have failed their verification. */
  readonly damaged: number;
}

function settingsOf(state: StateView, target: BackupTarget): TargetSettings {
  const { name, kind, location, node, s3, timeout_s } = target;
  return {
    name,
    kind,
    location,
    node: node === null ? null : (state.get('nodes', node)?.name ?? node),
    region: s3?.region ?? null,
    access_key: s3?.access_key ?? null,
    encrypted: target.encryption_key !== undefined,
    compress: target.compress ?? false,
    format: target.format ?? 1,
    config_backup: target.config_backup !== undefined,
    timeout: timeout_s,
    warning: warningOf(state, target),
  };
}

async function checkTarget(world: StoreWorld, target: BackupTarget): Promise<TargetCheck> {
  try {
    const backups = await listTarget(world, target, undefined);
    const other_owner = (await whyReadOnly(world, openForListing(world, target), target.name)) !== null;
    const damaged = backups.filter(({ problem, verified }) => problem ?? verified?.error).length;
    return { error: null, other_owner, backups: backups.length, damaged };
  } catch (error) {
    return { error: (error as Error).message, other_owner: false, backups: 0, damaged: 0 };
  }
}

const access = needs(['cluster'], 'read', 'backup targets');

export const backup_target_methods = {
  'backup-target.list': clusterMethod({
    params: no_params,
    access,
    async run(member): Promise<readonly TargetSettings[]> {
      await readState(member, false);
      return member.state.list('backup_targets').map((target) => settingsOf(member.state, target));
    },
  }),
  'backup-target.check': clusterMethod({
    params: z.object({ target: z.string() }),
    access,
    async run(member, { target: name }): Promise<TargetCheck> {
      await readState(member, false);
      const target = member.state.get('backup_targets', name);
      if (target === undefined)
        throw new ApiFailure('not-found', `there is no backup target ${JSON.stringify(name)}`);
      return checkTarget(worldOf(member), target);
    },
  }),
};
