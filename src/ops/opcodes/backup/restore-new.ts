/** Creates an instance from a backup in a target, with the settings that it had. */

import type { StateView } from '../../../config/api.ts';
import { template_names } from '../../../config/disk-templates.ts';
import type { OpInput } from '../../../config/model.ts';
import type { LockWish } from '../../engine/locks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { InstanceBackup } from '../../node-verbs.ts';
import { flag, name, nullable, oneOf, optional, type Parsed, shorten, wrongInput } from '../../params.ts';
import { findInstance } from '../common/lookup.ts';
import { type CreateParams, parseCreate } from '../instance/create-params.ts';
import type { Plan } from '../instance/create-plan.ts';
import { createInstance, instanceCreate, withBackupDefaults } from '../instance/instance-create.ts';
import { hostSettings } from './restore-checks.ts';
import type { LocatedBackup } from './target-lookup.ts';

/** The parameters of every opcode that creates an instance from a backup. */
export const copy_params = {
  pnode: nullable(name),
  snode: nullable(name),
  disk_template: nullable(oneOf(...template_names)),
  trust_settings: optional(flag, false),
};

/** A request for a stopped instance with nothing installed. @param more further parameters of OP_INSTANCE_CREATE */
export function copyRequest(
  instance_name: string,
  { pnode, snode, disk_template }: Parsed<typeof copy_params>,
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

/** The locks of OP_INSTANCE_CREATE. Those of the nodes that were not chosen are given up once the instance exists. */
export function copyLocks(request: CreateParams, state: StateView): readonly LockWish[] {
  return instanceCreate.locksLeft?.(request, state, null) ?? instanceCreate.locks(request, state);
}

function refuseHostSettings({ state }: RunContext, name: string, settings: InstanceBackup): void {
  const found = hostSettings(settings, findInstance(state, name)?.hvparams ?? {});
  if (found.length === 0) return;
  const shown = found.map((each) => `${each}=${shorten(settings.hvparams[each])}`).join(', ');
  throw wrongInput(
    `the backup has hypervisor parameters that give the guest access to its host (${shown}); if they are right, repeat the command with --trust-settings`,
  );
}

/** Resolves to the uuid of the new instance. A failure of the job removes it again. */
export async function createFromBackup(
  ctx: RunContext,
  { backup, node, settings, same_cluster }: LocatedBackup,
  request: CreateParams,
  trust_settings: boolean,
): Promise<string> {
  const { osparams_private = {}, ...readable } = settings;
  const given = await ctx.learn('settings', () => {
    if (!trust_settings) refuseHostSettings(ctx, backup.name, settings);
    return withBackupDefaults(ctx, request, { node, backup: same_cluster ? settings : readable });
  });
  const lost = same_cluster ? [] : Object.keys(osparams_private);
  if (lost.length > 0)
    await ctx.log(
      `private OS parameters of another cluster cannot be restored: ${lost.join(', ')}`,
      'warning',
    );
  let uuid = '';
  await createInstance(ctx, given, async ({ instance }: Plan) => {
    uuid = instance.uuid;
    await ctx.log(`restoring backup ${backup.id} of ${backup.name} as ${instance.name}`);
    await ctx.step('restore', instance.primary_node, 'backup.load', {
      ...backup,
      instance: uuid,
      new_disks: true,
    });
  });
  return uuid;
}
