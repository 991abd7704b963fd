/**
 * Saves the cluster's configuration to an encrypted backup target (a directory or an S3 bucket). The node
 * reads its own copy of the configuration, so no secret is recorded in the job.
 */

import { configRetention } from '../../../config/backups/backup-coverage.ts';
import { notEncrypted } from '../../../config/backups/config-backup.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, nullable, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { needTarget, needUnreserved, nodeForTarget, seriesLocks } from '../backup/target-lookup.ts';

/**
 * Old configuration backups are pruned only if `schedule_name` is given, as it is when a backup schedule
 * submits the job.
 */
const parse = parser({ target: name, schedule_name: nullable(name) });

type Given = ReturnType<typeof parse>;

/**
 * Plans the backup. An unavailable node is returned as a `problem` and not thrown, so that the failure is
 * recorded before the job fails.
 */
function plan(ctx: RunContext, { target, schedule_name }: Given) {
  const { state } = ctx;
  needUnreserved(state, target);
  const { encryption_key } = state.get('backup_targets', target) ?? needTarget(state, target);
  if (encryption_key === undefined) throw wrongInput(notEncrypted(target));
  const schedule = state.get('backup_schedules', schedule_name ?? '');
  const keep = configRetention(state, target);
  const retention = schedule && keep ? { keep, timezone: schedule.timezone } : null;
  try {
    return { retention, node: nodeForTarget(ctx, target), problem: '' };
  } catch (error) {
    return { retention, node: null, problem: (error as OpError).message };
  }
}

/**
 * This opcode cannot be submitted through the remote API. Otherwise anyone who may add a target with their
 * own key could read all secrets of the cluster.
 */
export const backupConfig: Opcode<Given> = {
  id: 'OP_BACKUP_CONFIG',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ target }) => summary('OP_BACKUP_CONFIG', target),
  locks: ({ target }, state) => seriesLocks(state, target, '_config', true),
  async run(ctx: RunContext, given) {
    const { target } = given;
    const { node, retention, problem } = await ctx.learn('plan', () => plan(ctx, given));
    const ended = (error: string | null): JobCommand[] => [
      { type: 'config-backup-ended', time: ctx.wall(), name: target, job: ctx.job, error },
    ];
    const saved = await (node === null
      ? Promise.reject(new OpError('OpPrereqError', problem, 'wrong_state'))
      : ctx.step('save', node, 'backup.config', { target, retention }, { commit: () => ended(null) })
    ).catch(async (error: unknown) => {
      if (error instanceof OpError) await ctx.commit('record-failure', ended(error.message.slice(0, 1_000)));
      throw error;
    });
    ctx.pointOfNoReturn();
    await ctx.log(`saved the configuration as ${saved.id}`);
    if (saved.pruned > 0) await ctx.log(`deleted ${counted(saved.pruned, 'expired backup')}`);
    return saved;
  },
};
