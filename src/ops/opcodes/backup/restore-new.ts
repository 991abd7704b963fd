/**
 * Creates an instance from a backup in a backup target (a directory or an S3 bucket), with the settings that
 * it had.
 */

import type { StateView } from '../../../config/api.ts';
import { findByIdentity } from '../../../config/backups/backup-owner.ts';
import { isReplicated, template_names } from '../../../config/disk-templates.ts';
import { missingGroups } from '../../../config/firewall/nic-filter.ts';
import { diskSerial } from '../../../config/hypervisors/disk-serial.ts';
import { os_iso_params } from '../../../config/instances/os-parameters.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance, OpInput } from '../../../config/model.ts';
import { recordToContinue } from '../../../config/sites/removals.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import type { LockWish } from '../../engine/locks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { droppedTagWarnings, memberCopy } from '../../members/member-copy.ts';
import { projectByUuid, projectOfJob } from '../../members/scope.ts';
import { flag, name, nullable, oneOf, optional, type Parsed, shorten, wrongInput } from '../../params.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { clusterOf, findInstance } from '../common/lookup.ts';
import { pool_choice_params } from '../disk/copied-pool.ts';
import {
  type CreateParams,
  type CreateSettings,
  parseCreate,
  recordedSettings,
} from '../instance/create/create-params.ts';
import type { FillTarget } from '../instance/create/data-source.ts';
import {
  createInstance,
  instanceCreate,
  warnOfNewer,
  withBackupDefaults,
} from '../instance/create/instance-create.ts';
import { machineIn } from '../instance/machine/new-machine.ts';
import { withFreeAddresses } from './restore-addresses.ts';
import { hostSettings } from './restore-checks.ts';
import { withoutLocalVnc } from './restore-console.ts';
import { recreatedTags, unscheduledWarning } from './restore-coverage.ts';
import { restoredDisks, type Trust } from './restore-disks.ts';
import { asLostInstance } from './restore-lost.ts';
import { mediaOf, withoutMedia } from './restore-media.ts';
import type { LocatedBackup } from './target-lookup.ts';

/** The parameters of every opcode that creates an instance from a backup. */
export const copy_params = {
  pnode: nullable(name),
  snode: nullable(name),
  disk_template: nullable(oneOf(...template_names)),
  trust_settings: optional(flag, false),
  default_storage: optional(flag, false),
  ...pool_choice_params,
};

/**
 * A request for a stopped instance with nothing installed.
 * @param more further parameters of OP_INSTANCE_CREATE
 */
export function copyRequest(
  instance_name: string,
  { pnode, snode, disk_template }: Pick<Parsed<typeof copy_params>, 'pnode' | 'snode' | 'disk_template'>,
  more: Omit<OpInput, 'OP_ID'>,
): CreateParams {
  const blank = { mode: 'create', no_install: true, start: false, disks: [], nics: [] };
  return parseCreate({
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name,
    pnode,
    snode,
    disk_template,
    ...blank,
    ...more,
  });
}

/**
 * The locks of OP_INSTANCE_CREATE. Those of the nodes that were not chosen are given up once the instance
 * exists.
 */
export function copyLocks(request: CreateParams, state: StateView): readonly LockWish[] {
  return instanceCreate.locksLeft?.(request, state, null) ?? instanceCreate.locks(request, state);
}

function refuseHostSettings(settings: InstanceBackup, original: Instance | undefined): void {
  const found = hostSettings(settings, original?.hvparams ?? {});
  if (found.length === 0) return;
  const shown = found.map((each) => `${each}=${shorten(settings.hvparams[each])}`).join(', ');
  throw wrongInput(
    `the backup has hypervisor parameters that give the guest access to its host (${shown}); if they are right, repeat the command with --trust-settings`,
  );
}

function refuseLoneReplica(state: StateView, template: string): void {
  if (isReplicated(template) && state.list('nodes').filter((node) => node.vm_capable).length < 2)
    throw wrongInput(
      `the disk template ${template} needs two nodes, but the cluster has one; restore with another template, such as -t file`,
    );
}

/**
 * Returns the parameters of the drives that must be emptied. An ISO stays in its drive if the image catalog
 * has it. A path or a URL stays only with `trust_settings`.
 */
function unavailableMedia(state: StateView, settings: InstanceBackup, trust: Trust): readonly string[] {
  return mediaOf(settings).flatMap(([name, image]) => {
    const stays = os_iso_params.includes(name)
      ? state.get('images', image)?.format === 'iso'
      : trust.trust_settings;
    return stays ? [] : [name];
  });
}

/**
 * Returns whether the new instance replaces a removed one. It is only a copy if it has another name, or if
 * the original still exists.
 */
function isRecreation(
  state: StateView,
  { backup, owner, left_project }: LocatedBackup,
  { name }: CreateParams,
): boolean {
  // The instance left the project (its tenant) after this backup. If the new instance counted as its
  // replacement, the project's retention rules would delete backups that the later owner has made.
  if (left_project) return false;
  return name === backup.name && (owner === undefined || findByIdentity(state, owner) === undefined);
}

/**
 * Returns the project of the new instance. The requested project comes first ('' means none), then the
 * original instance's project, then the project in the backup if it still exists.
 */
function projectOfCopy(
  state: StateView,
  { owner, project }: LocatedBackup,
  request: CreateParams,
): string | undefined {
  const original = findByIdentity(state, owner ?? '');
  return request.project ?? (original ? original.project : projectByUuid(state, project)?.name);
}

/**
 * An instance that is replicated to a second cluster (site) gets back its UUID and the serial numbers of its
 * disks. It thus keeps its replication role and its standby, which is its stopped copy at the other site.
 */
function continuingReplica(ctx: RunContext, given: CreateSettings, saved: InstanceBackup): CreateSettings {
  const replica = given.original_uuid && recordToContinue(ctx.state, given.original_uuid);
  if (!replica) return given;
  if (projectOfJob(ctx) && replica.role !== 'primary')
    throw wrongInput('another site is the primary of this instance; restore it there, or under another name');
  const disks = given.disks.map((disk, at) => ({ ...disk, serial: diskSerial(saved.disks[at]?.uuid ?? '') }));
  return { ...given, disks, uuid: replica.instance, continues_replica: true };
}

/**
 * A removed standby is re-created automatically, possibly under another name at first. Restoring it under its
 * old name would then create a second guest, so this is refused.
 */
function refuseBesideStandby(
  state: StateView,
  { backup, owner }: LocatedBackup,
  { name }: CreateParams,
): void {
  const standby = findByIdentity(state, owner ?? '');
  if (name === backup.name && standby && standby.name !== name && inactiveReason(state, standby))
    throw wrongInput(
      `another site is the primary of this guest, and this site has it under another name; restore a copy under a name other than ${name}, or see skein site status`,
    );
}

function planRestore(
  ctx: RunContext,
  located: LocatedBackup,
  request: CreateParams,
  trust: Trust,
  new_addresses: boolean,
): CreateSettings {
  const { state } = ctx;
  const { backup, node, owner, same_cluster } = located;
  const confined = projectOfJob(ctx);
  const project = confined?.name ?? projectOfCopy(state, located, request);
  const original = [findByIdentity(state, owner ?? ''), findInstance(state, backup.name)].find(
    (instance) => instance && (!confined || instance.project === project),
  );
  const ejected = withoutMedia(located.settings, unavailableMedia(state, located.settings, trust));
  const settings = trust.trust_settings ? ejected : withoutLocalVnc(ejected, original?.hvparams ?? {});
  if (!trust.trust_settings) refuseHostSettings(settings, original);
  const template = request.disk_template ?? settings.disk_template;
  refuseLoneReplica(state, template);
  const disks = restoredDisks(state, located, template, original, trust);
  const { osparams_private: _sealed, ...readable } = settings;
  refuseBesideStandby(state, located, request);
  const is_recreation = isRecreation(state, located, request);
  const saved = {
    ...(same_cluster ? settings : readable),
    ...(is_recreation && { tags: recreatedTags(state, located, confined !== undefined) }),
    // Only the parameters that restoredDisks has accepted may reach the new disks.
    disks: settings.disks.map(({ params: _params, pool: _pool, ...disk }) => disk),
  };
  const inherits =
    is_recreation && levelHas(clusterOf(state).feature_level, 'the original UUID of an instance');
  const origin =
    owner === undefined ? {} : { system_uuid: located.instance_uuid ?? owner, cloud_init_id: owner };
  const machine = machineIn(settings, origin);
  const as_saved = withBackupDefaults(ctx, { ...request, disks }, { node, backup: saved }, machine);
  return memberCopy(
    ctx,
    {
      ...recordedSettings(withFreeAddresses(state, as_saved, new_addresses)),
      ...(project && { project }),
      ...(inherits && owner !== undefined && { original_uuid: owner }),
    },
    is_recreation,
  );
}

/** Resolves to the uuid of the new instance. A failure of the job removes it again. */
export async function createFromBackup(
  ctx: RunContext,
  located: LocatedBackup,
  request: CreateParams,
  trust: Trust,
  new_addresses = false,
): Promise<string> {
  const { backup, settings, same_cluster } = located;
  const { osparams_private = {} } = settings;
  const given = await ctx.learn('settings', () =>
    asLostInstance(
      ctx,
      located,
      continuingReplica(ctx, planRestore(ctx, located, request, trust, new_addresses), settings),
    ),
  );
  for (const group of given.nics.flatMap(missingGroups))
    await ctx.log(
      `a NIC drops all traffic unless there is a security group ${group} that it may use`,
      'warning',
    );
  for (const [name, image] of mediaOf(settings))
    if (!given.hvparams[name] && !given.osparams[name])
      await ctx.log(
        `the CD-ROM image ${shorten(image)} (${name}) is not in the backup, so its drive is empty`,
        'warning',
      );
  if (settings.hvparams['vnc_bind_address'] && !given.hvparams['vnc_bind_address'])
    await ctx.log(
      'the VNC port on 127.0.0.1 was not restored; the web interface does not need it, but for another viewer set vnc_bind_address again',
      'warning',
    );
  if (given.original_uuid === undefined && isRecreation(ctx.state, located, request))
    await ctx.log(
      `below feature level 4, the earlier backups of ${backup.name} count as those of another instance; they are not pruned`,
      'warning',
    );
  for (const warning of droppedTagWarnings(settings.tags, given)) await ctx.log(warning, 'warning');
  await warnOfNewer(ctx, settings);
  const lost = same_cluster ? [] : Object.keys(osparams_private);
  if (lost.length > 0)
    await ctx.log(
      `private OS parameters of another cluster cannot be restored: ${lost.join(', ')}`,
      'warning',
    );
  let uuid = '';
  const fill = async ({ instance }: FillTarget): Promise<void> => {
    uuid = instance.uuid;
    await ctx.log(`restoring backup ${backup.id} of ${backup.name} as ${instance.name}`);
    await ctx.step('restore', instance.primary_node, 'backup.load', {
      ...backup,
      instance: uuid,
      new_disks: true,
    });
  };
  await createInstance(ctx, { ...given, data_source: { kind: 'backup', fill } });
  const unscheduled = given.original_uuid && unscheduledWarning(ctx.state, uuid, backup.target);
  if (unscheduled) await ctx.log(unscheduled, 'warning');
  const replica = ctx.state.get('site_replicas', uuid);
  if (replica?.role === 'diverged')
    await ctx.log(
      `site ${replica.site} is the primary of ${given.name}, so it cannot start here yet; to use the restored disks, run skein site promote ${replica.site} ${given.name}`,
      'warning',
    );
  return uuid;
}
