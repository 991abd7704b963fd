/** Deletes the backups of an instance that retention does not keep. */

import { keepsAll } from '../../../config/backup-coverage.ts';
import type { Retention } from '../../../config/backup-schedule.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, name, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { mebibytes, placeSeries, seriesLocks } from '../backup/target-lookup.ts';
import { findInstance } from '../common/lookup.ts';
import { checkTimezone } from './calendar.ts';
import { expiredBackups } from './retention.ts';

const kept = optional(integer(0, 10_000), 0);

const parse = parser({
  instance_name: name,
  target: name,
  ...{ keep_last: kept, keep_daily: kept, keep_weekly: kept, keep_monthly: kept },
  timezone: optional(name, 'UTC'),
  preview: optional(flag, false),
});

type Given = ReturnType<typeof parse>;

const retention = (given: Given): Retention => ({
  last: given.keep_last,
  daily: given.keep_daily,
  weekly: given.keep_weekly,
  monthly: given.keep_monthly,
});

export const backupPrune: Opcode<Given> = {
  id: 'OP_BACKUP_PRUNE',
  version: 1,
  rights: {
    kind: 'instance',
    verb: 'remove',
    params: ['target', 'keep_last', 'keep_daily', 'keep_weekly', 'keep_monthly', 'timezone', 'preview'],
  },
  parse(input) {
    const given = parse(input);
    checkTimezone(given.timezone);
    if (keepsAll(retention(given))) throw wrongInput('no retention rule was given, such as --keep-last 3');
    return given;
  },
  summary: ({ instance_name }) => summary('OP_BACKUP_PRUNE', instance_name),
  locks: ({ instance_name, target }, state) => seriesLocks(state, target, instance_name, true),
  async run(ctx: RunContext, given) {
    const { series, node } = await placeSeries(ctx, 'node', given.target, given.instance_name);
    const all = await ctx.step('list', node, 'backup.list', series);
    const ids = await ctx.learn('expired', () => {
      // The backups of an earlier instance with the same name may be all that is left of it.
      const uuid = findInstance(ctx.state, series.name)?.uuid ?? all.at(-1)?.instance_uuid;
      const own = all
        .filter(({ instance_uuid }) => instance_uuid === uuid)
        .map(({ id, time, problem, verified }) => ({
          id,
          time,
          damaged: Boolean(problem ?? verified?.error),
        }));
      return expiredBackups(own, retention(given), given.timezone);
    });
    if (given.preview || ids.length === 0) {
      await ctx.log(
        ids.length === 0 ? 'no backup has expired' : `these backups have expired: ${ids.join(', ')}`,
      );
      return ids;
    }
    ctx.pointOfNoReturn();
    const { freed_bytes } = await ctx.step('delete', node, 'backup.delete', { ...series, ids });
    await ctx.log(`deleted ${counted(ids.length, 'expired backup')} and freed ${mebibytes(freed_bytes)}`);
    return ids;
  },
};
