/**
 * Checks the settings of a site (another cluster that is paired with this one for replication), and completes
 * those of a new site.
 */

import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import { type Command, levelHasCommand } from '../../../../config/commands.ts';
import { default_site_settings } from '../../../../config/sites/apply-site.ts';
import { isPaired, siteName, siteSettings } from '../../../../config/sites/site.ts';
import { whyUnfitTarget } from '../../../../config/sites/site-target.ts';
import { invalidParameter } from '../../../../errors/error-info.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { watchJob } from '../../../base/api/job-watch.ts';
import { submit_timeout_ms } from '../../../base/api/member-calls.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { siteAddresses } from '../link/addresses.ts';

export const givenSettings = siteSettings.extend({ addresses: siteAddresses }).partial();

export const newSite = z.object({
  name: z.string(),
  /** If true, the key of a site that is already paired is replaced. */
  new_key: z.boolean().default(false),
  settings: givenSettings.default({}),
  /** The addresses at which the other site reaches this one, if they differ from the nodes' own addresses. */
  advertise: siteAddresses.optional(),
});

export type NewSite = z.infer<typeof newSite>;

export function checkSettings(
  state: StateView,
  name: string,
  { target, disk_template }: NewSite['settings'],
): void {
  const unfit = target === undefined ? null : whyUnfitTarget(state, name, target);
  if (unfit !== null) throw new ApiFailure('invalid', unfit, 'skein backup target add --help');
  const enabled: readonly string[] = clusterOf(state).enabled_disk_templates;
  if (disk_template && !enabled.includes(disk_template))
    throw new ApiFailure(
      'invalid',
      `disk template ${disk_template} is not enabled: expected one of ${enabled.join(', ')}`,
    );
}

export function checkNewSite(state: StateView, { name, settings, new_key }: NewSite): void {
  if (!levelHasCommand(clusterOf(state).feature_level, 'site-add'))
    throw new ApiFailure('refused', 'sites need feature level 4', 'skein cluster upgrade');
  // The message does not quote the name, because the user may have typed a secret token in its place.
  if (!siteName.safeParse(name).success)
    throw new ApiFailure(
      'invalid',
      'invalid site name: expected at most 63 letters, digits, _ and -, beginning with a letter or digit',
      '',
      invalidParameter('name'),
    );
  const old = state.get('sites', name);
  if (old && isPaired(old) && !new_key)
    throw new ApiFailure(
      'exists',
      `site ${name} already exists`,
      'another name, or --new-key to replace its key',
    );
  checkSettings(state, name, settings);
}

/**
 * Creates the site's default backup target if necessary, and returns its name. The target is a directory on
 * this node, because that is the only storage that every cluster has.
 */
async function ensureDefaultTarget(member: Member, site: string, signal: AbortSignal): Promise<string> {
  const { state, env, leader, options, node_uuid } = member;
  const target = `site-${site}`.slice(0, 63);
  if (state.get('backup_targets', target) !== undefined) return target;
  const location = `${options.data_dir}/sites/${site}`;
  const node_name = state.get('nodes', node_uuid)!.name;
  const ops = [{ OP_ID: 'OP_BACKUP_TARGET_ADD', target, kind: 'local', location, node_name }];
  const [job] = await leader.call(
    'lead.submit',
    { request_id: env.uuid(), jobs: [{ ops, priority: 0, depends: [], reason: [] }] },
    { timeout_ms: submit_timeout_ms, repeat: true },
  );
  await readState(member, false);
  if ((await watchJob(member, job!, () => undefined, signal)).status === 'success') return target;
  throw new ApiFailure(
    'refused',
    `cannot create the backup target ${target} in ${location}`,
    `skein job info ${job}`,
  );
}

/**
 * Fills in the settings that were not given. An existing site keeps its current values, and a new site gets
 * the defaults.
 */
export async function completeSettings(
  member: Member,
  { name, settings }: NewSite,
  signal: AbortSignal,
): Promise<z.infer<typeof siteSettings>> {
  const merged = { ...default_site_settings, ...member.state.get('sites', name), ...settings };
  const target = merged.target ?? (await ensureDefaultTarget(member, name, signal));
  checkSettings(member.state, name, { target });
  return z.object(siteSettings.shape).parse({ ...merged, target });
}

interface AwaitedPairing {
  readonly name: string;
  readonly key: string;
  readonly settings: z.infer<typeof siteSettings>;
  readonly time: number;
  readonly token_expires: number;
}

/** Returns the commands that make a new or existing site wait for its pairing (`site-pair`). */
export function awaitPairing(state: StateView, { settings, ...given }: AwaitedPairing): readonly Command[] {
  const { name, time } = given;
  if (!state.get('sites', name)?.cluster_uuid) return [{ type: 'site-add', ...given, settings }];
  return [
    { type: 'site-set', time, name, changes: settings },
    { type: 'site-reset-key', ...given },
  ];
}
