/** Restores a backup: over the disks of its stopped instance, or, with `new_name`, as a new instance. */

import type { StateView } from '../../../config/api.ts';
import type { LockWish } from '../../engine/locks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, name, nullable, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { diskLocks, findInstance, instanceFacts, needInstance } from '../common/lookup.ts';
import { overwriteDisks } from '../disk/overwrite.ts';
import type { CreateParams } from '../instance/create-params.ts';
import { awaitDown, refuseUnlessDown } from '../instance/need-down.ts';
import { matchDisks } from './restore-checks.ts';
import { copy_params, copyLocks, copyRequest, createFromBackup } from './restore-new.ts';
import { backup_id, type LocatedBackup, locateBackup, seriesLocks } from './target-lookup.ts';

const parse = parser({
  instance_name: name,
  target: name,
  id: nullable(backup_id),
  new_name: nullable(name),
  ...copy_params,
  no_nics: optional(flag, false),
  ignore_ipolicy: optional(flag, false),
});

interface RestoreParams extends ReturnType<typeof parse> {
  /** null: the restore is in place. */
  readonly request: CreateParams | null;
}

async function restoreInPlace(ctx: RunContext, { backup, node, settings }: LocatedBackup): Promise<void> {
  const facts = await ctx.learn('facts', () => {
    const { state } = ctx;
    if (findInstance(state, backup.name) === undefined)
      throw wrongInput(
        `there is no instance ${backup.name} to restore in place; give new_name to create one`,
      );
    const found = instanceFacts(state, backup.name);
    refuseUnlessDown(found);
    matchDisks(
      settings.disks,
      needInstance(state, found.uuid).disks.map((uuid) => state.get('disks', uuid)!),
    );
    return found;
  });
  await awaitDown(ctx, facts);
  // A damaged backup must not cost the data that the disks still have.
  await ctx.log(`verifying backup ${backup.id} before the disks are overwritten`);
  await ctx.step('verify', node, 'backup.verify', { ...backup, record: false });
  await overwriteDisks(ctx, facts, `the restore of backup ${backup.id}`, () =>
    ctx.step('restore', facts.owner.node, 'backup.load', {
      ...backup,
      instance: facts.uuid,
      new_disks: false,
    }),
  );
}

function locks({ instance_name, target, request }: RestoreParams, state: StateView): readonly LockWish[] {
  return [
    ...(request === null ? diskLocks(state, instance_name) : copyLocks(request, state)),
    ...seriesLocks(state, target, instance_name, false),
  ];
}

export const backupRestore: Opcode<RestoreParams> = {
  id: 'OP_BACKUP_RESTORE',
  version: 1,
  // A new instance gets its networks and settings from the backup, so it needs cluster:modify, like an import.
  rights: { kind: 'instance', verb: 'modify', params: ['target', 'id'] },
  parse(input) {
    const given = parse(input);
    const { new_name, no_nics, ignore_ipolicy } = given;
    if (new_name !== null)
      return { ...given, request: copyRequest(new_name, given, { skein_no_nics: no_nics, ignore_ipolicy }) };
    const stray = (['pnode', 'snode', 'disk_template', 'no_nics'] as const).find((key) => given[key]);
    if (stray)
      throw wrongInput(
        `${stray} is only valid with new_name, because a restore in place changes no settings`,
      );
    return { ...given, request: null };
  },
  summary: ({ instance_name }) => summary('OP_BACKUP_RESTORE', instance_name),
  locks,
  locksLeft: locks,
  async run(ctx: RunContext, { instance_name, target, id, request, trust_settings }) {
    const located = await locateBackup(ctx, target, instance_name, id);
    if (request === null) await restoreInPlace(ctx, located);
    else await createFromBackup(ctx, located, request, trust_settings);
    return located.backup.id;
  },
};
