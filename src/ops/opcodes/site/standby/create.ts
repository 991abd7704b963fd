/**
 * Builds the request that creates a standby, which is the stopped copy of another cluster's instance. It gets
 * empty disks and the settings of a recovery point, a backup that the other cluster has sent.
 */

import type { StateView } from '../../../../config/api.ts';
import { hasDisks, isReplicated, templateOf, usesProviders } from '../../../../config/disk-templates.ts';
import { wrongInput } from '../../../params.ts';
import { whyUnusable } from '../../../planning/pick-node.ts';
import type { InstanceBackup } from '../../../verbs/export-verbs.ts';
import { copyRequest } from '../../backup/restore-new.ts';
import { clusterOf } from '../../common/lookup.ts';
import { type CreateSettings, recordedSettings } from '../../instance/create/create-params.ts';
import { diskRequests } from './disks.ts';
import type { StandbySettings } from './settings.ts';

/**
 * Returns the enabled disk templates that need only a size to create a disk, and for which enough nodes are
 * up.
 */
export function usableTemplates(state: StateView): readonly string[] {
  const nodes = state.list('nodes').filter((node) => whyUnusable(node).length === 0);
  return clusterOf(state).enabled_disk_templates.filter(
    (name) =>
      hasDisks(name) &&
      !usesProviders(name) &&
      templateOf(name).adoption !== 'only' &&
      (nodes.length > 1 || !isReplicated(name)),
  );
}

export function standbyTemplate(
  state: StateView,
  site: string,
  { disks, disk_template }: InstanceBackup,
): string {
  if (disks.length === 0) return disk_template;
  const usable = usableTemplates(state);
  const chosen =
    state.get('sites', site)?.disk_template ?? usable.find((name) => name === disk_template) ?? usable[0];
  if (chosen !== undefined) return chosen;
  throw wrongInput(
    `no enabled disk template suits a standby; choose one with skein site modify --disk-template`,
  );
}

export function creationOf(
  wanted: StandbySettings,
  saved: InstanceBackup,
  disk_template: string,
  pools: readonly (string | undefined)[],
): CreateSettings {
  const { description, warnings: _warnings, ...settings } = wanted;
  const anywhere = { pnode: null, snode: null, disk_template: null };
  const blank = copyRequest(wanted.name, anywhere, {
    ignore_ipolicy: true,
    wait_for_sync: false,
    conflicts_check: false,
  });
  return recordedSettings({
    ...blank,
    ...settings,
    disk_template,
    disks: diskRequests(saved, pools),
    skein_description: description,
  });
}
