/**
 * Adjusts the settings of an instance of a project (a tenant) that is restored after the loss of its cluster.
 * The restore succeeds regardless of the project's quota, and of changes that the project's users have made
 * to its security groups.
 */

import { findByIdentity } from '../../../config/backups/backup-owner.ts';
import { withFoundGroups, withGroups } from '../../../config/firewall/missing-groups.ts';
import { missingGroups, ownGroups } from '../../../config/firewall/nic-filter.ts';
import { levelHas } from '../../../config/levels.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { projectOfJob } from '../../members/scope.ts';
import { clusterOf } from '../common/lookup.ts';
import type { CreateSettings } from '../instance/create/create-params.ts';
import type { LocatedBackup } from './target-lookup.ts';

/**
 * Lifts the quota only for an administrator's restore. A project member's restore stays within the quota,
 * because the backups also include instances that were removed long ago.
 */
export function asLostInstance(
  ctx: RunContext,
  { same_cluster, owner }: LocatedBackup,
  settings: CreateSettings,
): CreateSettings {
  const { state } = ctx;
  const { project } = settings;
  if (!project || same_cluster || projectOfJob(ctx) || findByIdentity(state, owner ?? '')) return settings;
  if (!levelHas(clusterOf(state).feature_level, 'a standby or a restore beyond a quota')) return settings;
  const nics = settings.nics.map((nic) => {
    const nicparams = withGroups(nic.nicparams, [], [...ownGroups(nic), ...missingGroups(nic)]);
    return withFoundGroups(state.list('security_groups'), project, { ...nic, nicparams });
  });
  return { ...settings, nics, beyond_quota: true };
}
