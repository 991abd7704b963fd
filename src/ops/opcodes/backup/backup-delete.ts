/**
 * Deletes backups from a backup target (a directory or an S3 bucket). Files that other backups build on are
 * kept until those backups are deleted too.
 */

import { otherInstanceRefusal, ownerOf } from '../../../config/backups/backup-owner.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { listOf, name, parser, wrongInput } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { forgetPoints } from '../site/forget-points.ts';
import {
  backup_id,
  former_name,
  mebibytes,
  other_instance,
  placeSeries,
  seriesLocks,
} from './target-lookup.ts';

const parse = parser({
  instance_name: name,
  target: name,
  ids: listOf(backup_id, 10_000),
  other_instance,
  former_name,
});

export const backupDelete: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_BACKUP_DELETE',
  version: 1,
  rights: { kind: 'instance', verb: 'remove', params: ['target', 'ids', 'former_name'] },
  parse(input) {
    const given = parse(input);
    if (given.ids.length === 0) throw wrongInput('ids is empty: expected the ID of at least one backup');
    return { ...given, ids: [...new Set(given.ids)] };
  },
  summary: ({ instance_name }) => summary('OP_BACKUP_DELETE', instance_name),
  locks: (given, state) => seriesLocks(state, given.target, given.former_name ?? given.instance_name, true),
  async run(ctx: RunContext, given) {
    const { target, ids } = given;
    const { series, node } = await placeSeries(ctx, 'node', given);
    const existing = new Map(
      (await ctx.step('list', node, 'backup.list', series)).map((each) => [each.id, each]),
    );
    const unknown = ids.find((id) => !existing.has(id));
    if (unknown !== undefined)
      throw new OpError(
        'OpPrereqError',
        `target ${target} has no backup ${unknown} of ${series.name}`,
        'unknown_entity',
      );
    // A backup whose manifest cannot be read is refused too, because it may belong to any instance.
    const foreign = series.owner && ids.find((id) => ownerOf(existing.get(id)!) !== series.owner);
    if (foreign) throw wrongInput(otherInstanceRefusal(foreign, series.name));
    ctx.intend(
      toDelete(
        series.name,
        ...ids.map((id) => `delete backup ${id} of ${series.name} from target ${target}`),
      ),
    );
    await forgetPoints(ctx, series, ids);
    ctx.pointOfNoReturn();
    const { freed_bytes } = await ctx.step('delete', node, 'backup.delete', { ...series, ids });
    await ctx.log(`deleting ${counted(ids.length, 'backup')} freed ${mebibytes(freed_bytes)}`);
    return null;
  },
};
