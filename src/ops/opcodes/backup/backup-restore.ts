/** Restores a backup: over the disks of its stopped instance, or, with `new_name`, as a new instance. */

import type { StateView } from '../../../config/api.ts';
import { identityOf, otherInstanceRefusal } from '../../../config/backups/backup-owner.ts';
import type { Instance } from '../../../config/model.ts';
import { remembersRemovals } from '../../../config/sites/removals.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import { missingDiskRemedy } from '../../../text/missing-disk.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { LockWish } from '../../engine/locks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { commitIfAny } from '../../engine/optional-steps.ts';
import { flag, name, nullable, optional, parser, text, wrongInput } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { diskLocks, findInstance, instanceFacts, needInstance } from '../common/lookup.ts';
import { overwriteDisks } from '../disk/overwrite.ts';
import type { CreateParams } from '../instance/create/create-params.ts';
import { awaitDown, refuseUnlessDown } from '../instance/need-down.ts';
import { disk_map, planDisksInPlace } from './restore-in-place.ts';
import { copy_params, copyLocks, copyRequest, createFromBackup } from './restore-new.ts';
import {
  backup_id,
  former_name,
  type LocatedBackup,
  locateBackup,
  other_instance,
  seriesLocks,
} from './target-lookup.ts';

const parse = parser({
  instance_name: name,
  target: name,
  id: nullable(backup_id),
  other_instance,
  former_name,
  disk_map: nullable(disk_map),
  new_name: nullable(name),
  /** The project of the new instance. An empty string means no project. */
  project: nullable(text),
  ...copy_params,
  no_nics: optional(flag, false),
  /** A NIC whose address is taken gets a free one from its network. */
  new_addresses: optional(flag, false),
  ignore_ipolicy: optional(flag, false),
});

interface RestoreParams extends ReturnType<typeof parse> {
  /** The request that creates the new instance, or null if the restore is in place. */
  readonly request: CreateParams | null;
}

/**
 * Refuses a backup that belongs to another instance. The node that found the backup has checked this too,
 * unless it runs an earlier release and reports no owner. In that case the disk UUIDs show which instance the
 * backup belongs to.
 */
function refuseOtherInstance({ backup, owner, settings }: LocatedBackup, instance: Instance): void {
  if (owner === identityOf(instance)) return;
  if (owner !== undefined) throw wrongInput(otherInstanceRefusal(backup.id, backup.name));
  if (!settings.disks.every(({ uuid }) => instance.disks.includes(uuid)))
    throw wrongInput(
      `backup ${backup.id} has other disks than ${backup.name}, and may belong to another instance; upgrade all nodes, or add --other-instance (other_instance)`,
    );
}

/** The real run learns this from the node when it opens the disks, after it has verified the whole backup. */
async function needVolumes(ctx: RunContext, { name, owner, disks }: InstanceFacts): Promise<void> {
  for (const [index, { spec }] of disks.entries()) {
    const { exists, path } = await ctx.step(`volume-${index}`, owner.node, 'disk.info', { disk: spec.uuid });
    const text = `disk ${index} of ${name} is missing: ${path}; ${missingDiskRemedy(name)}`;
    if (!exists) throw new OpError('OpPrereqError', text, 'environment_error');
  }
}

async function restoreInPlace(ctx: RunContext, located: LocatedBackup, given: RestoreParams): Promise<void> {
  const { backup, node } = located;
  const facts = await ctx.learn('facts', () => {
    const { state } = ctx;
    const ref = given.former_name === null ? backup.name : given.instance_name;
    if (findInstance(state, ref) === undefined)
      throw wrongInput(`there is no instance ${ref} to restore in place; give new_name to create one`);
    const found = instanceFacts(state, ref);
    const instance = needInstance(state, found.uuid);
    if (!given.other_instance) refuseOtherInstance(located, instance);
    refuseUnlessDown(found);
    return { ...found, ...planDisksInPlace(ctx, located, instance, given.disk_map) };
  });
  for (const note of facts.notes ?? []) await ctx.log(note, 'warning');
  ctx.intend(
    toDelete(
      facts.name,
      `overwrite the disks of instance ${facts.name} with backup ${backup.id}, and discard the changes made since`,
    ),
  );
  if (isDryRun(ctx)) await needVolumes(ctx, facts);
  await awaitDown(ctx, facts);
  // The backup is verified first, so that a damaged backup does not destroy the data that is still on the
  // disks.
  await ctx.log(`verifying backup ${backup.id} before the disks are overwritten`);
  await ctx.step('verify', node, 'backup.verify', { ...backup, record: false });
  await commitIfAny(ctx, 'keep-point', () => {
    // If the instance is replicated to a second cluster (site), that site may have taken it over during the
    // verification.
    const inactive = inactiveReason(ctx.state, facts);
    if (inactive !== null) throw wrongInput(inactive);
    return remembersRemovals(ctx.state) && ctx.state.get('site_replicas', facts.uuid)
      ? [{ type: 'replica-restore', time: ctx.wall(), instance: facts.uuid }]
      : [];
  });
  const load = () =>
    ctx.step('restore', facts.owner.node, 'backup.load', {
      ...backup,
      instance: facts.uuid,
      new_disks: false,
      ...(given.disk_map && { disk_map: given.disk_map }),
    });
  await overwriteDisks(ctx, facts, `the restore of backup ${backup.id}`, load, facts.unwritten);
}

function locks(
  { instance_name, former_name, target, request }: RestoreParams,
  state: StateView,
): readonly LockWish[] {
  return [
    ...(request === null ? diskLocks(state, instance_name) : copyLocks(request, state)),
    ...seriesLocks(state, target, former_name ?? instance_name, false),
  ];
}

export const backupRestore: Opcode<RestoreParams> = {
  id: 'OP_BACKUP_RESTORE',
  version: 1,
  // These rights cover only a restore in place. `new_name` is not listed, so it needs `cluster:modify`, like
  // an import, because a new instance gets its networks and settings from the backup.
  rights: { kind: 'instance', verb: 'modify', params: ['target', 'id', 'former_name', 'disk_map'] },
  parse(input) {
    const given = parse(input);
    const { new_name, no_nics, ignore_ipolicy, project } = given;
    if (new_name !== null) {
      if (given.disk_map !== null)
        throw wrongInput(
          'disk_map is only valid for a restore in place, because a new instance gets all disks',
        );
      const request = copyRequest(new_name, given, { skein_no_nics: no_nics, ignore_ipolicy });
      return { ...given, request: { ...request, project } };
    }
    const stray = (
      [
        'pnode',
        'snode',
        'disk_template',
        'no_nics',
        'new_addresses',
        'default_storage',
        'pool',
        'pool_map',
        'project',
      ] as const
    ).find((key) => given[key]);
    if (stray)
      throw wrongInput(
        `${stray} is only valid with new_name, because a restore in place changes no settings`,
      );
    return { ...given, request: null };
  },
  summary: ({ instance_name }) => summary('OP_BACKUP_RESTORE', instance_name),
  locks,
  locksLeft: locks,
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const located = await locateBackup(ctx, given);
    if (given.request === null) await restoreInPlace(ctx, located, given);
    else await createFromBackup(ctx, located, given.request, given, given.new_addresses);
    return located.backup.id;
  },
};
