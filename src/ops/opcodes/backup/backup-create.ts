/**
 * Backs up an instance to a backup target (a directory or an S3 bucket) without stopping it. The outcome is
 * always recorded, even if the job fails or is canceled.
 */

import { duplicateWarning } from '../../../config/backups/backups.ts';
import { runOfName } from '../../../config/burnin/names.ts';
import { doubtOf } from '../../../config/copies/doubt.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import type { CreatedBackup } from '../../verbs/backup-verbs.ts';
import { instanceLocks, needInstance } from '../common/lookup.ts';
import { unfitForBackup } from './backup-source.ts';
import { warnOfDoubtfulCopy } from './doubt-warning.ts';
import {
  duplicateTargets,
  mebibytes,
  needInstanceFolder,
  needSeriesLock,
  needTarget,
  needUnreserved,
  seriesLocks,
} from './target-lookup.ts';

const parse = parser({ instance_name: name, target: name, full: optional(flag, false) });

type CreateParams = ReturnType<typeof parse>;

export const error_chars = 1_000;

/**
 * Returns why the backup cannot begin, or null if it can. The reason is returned and not thrown, so that it
 * is recorded before the job fails.
 */
function obstacle({ state }: RunContext, { instance_name, target }: CreateParams): string | null {
  const instance = needInstance(state, instance_name);
  if (instance.burnin !== runOfName(target)) needUnreserved(state, target);
  try {
    needTarget(state, target);
  } catch (error) {
    if (state.get('backup_targets', target) === undefined) throw error;
    return (error as OpError).message;
  }
  return unfitForBackup(state, instance.uuid);
}

function changeDetectionNote({ compare_reason }: CreatedBackup): string {
  if (compare_reason === undefined) return '';
  return compare_reason === null
    ? '; the changes were found with a bitmap'
    : `; the changes were found by comparing checksums, because ${compare_reason}`;
}

export const backupCreate: Opcode<CreateParams> = {
  id: 'OP_BACKUP_CREATE',
  version: 1,
  rights: { kind: 'instance', verb: 'export', params: ['target', 'full'] },
  parse,
  summary: ({ instance_name }) => summary('OP_BACKUP_CREATE', instance_name),
  locks: ({ instance_name, target }, state) => [
    ...instanceLocks(state, instance_name),
    ...seriesLocks(state, target, instance_name, true),
  ],
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { target, full } = given;
    const { instance, name, node, problem } = await ctx.learn('plan', () => {
      const { uuid, name, owner } = needInstance(ctx.state, given.instance_name);
      needInstanceFolder(name);
      needSeriesLock(ctx, target, name);
      return { instance: uuid, name, node: owner.node, problem: obstacle(ctx, given) };
    });
    const { job } = ctx;
    const failed = (error: string): JobCommand[] => [
      { type: 'backup-failed', time: ctx.wall(), instance, target, job, error: error.slice(0, error_chars) },
    ];
    const succeeded = ({ time, id, kind, size_bytes }: CreatedBackup): JobCommand[] => [
      {
        type: 'backup-succeeded',
        time: ctx.wall(),
        instance,
        target,
        success: { time, job, id, kind, size_bytes },
      },
    ];
    // A canceled job runs no further step, but it is rolled back. The undo of this empty step therefore
    // records the failure.
    if (problem === null) await ctx.commit('begin', [], failed('the job was canceled or interrupted'));
    const created = await (problem === null
      ? ctx.step('backup', node, 'backup.create', { target, name, instance, full }, { commit: succeeded })
      : Promise.reject(new OpError('OpPrereqError', problem, 'wrong_state'))
    ).catch(async (error: unknown) => {
      if (error instanceof OpError) await ctx.commit('record-failure', failed(error.message));
      throw error;
    });
    ctx.pointOfNoReturn();
    if (created.full_reason !== null && !full)
      await ctx.log(`this is a full backup because ${created.full_reason}`);
    await ctx.log(
      `wrote ${mebibytes(created.size_bytes)} to target ${target}${changeDetectionNote(created)}`,
    );
    // A node with an earlier release reports no doubt.
    const doubt = created.doubt ?? doubtOf(ctx.state, ctx.state.get('instances', instance));
    await warnOfDoubtfulCopy(ctx, 'this backup', doubt, name);
    for (const other of duplicateTargets(ctx.state, target))
      await ctx.log(duplicateWarning(target, other), 'warning');
    return created;
  },
};
