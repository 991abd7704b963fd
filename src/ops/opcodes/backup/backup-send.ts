/**
 * Sends the disks of an instance to another cluster, which has created a matching instance and is waiting for
 * them. The guest is stopped during the transfer. If anything fails, the guest runs here again. Once all
 * disks have arrived, the instance is removed here if that was requested, and in that case it is never
 * started here again.
 */
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import type { ExportTarget } from '../../verbs/export-verbs.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { removeStopped } from '../instance/instance-remove.ts';
import {
  type ExportSource,
  exportFacts,
  readyForExport,
  startAfterExport,
  staysDown,
} from './export-source.ts';

export async function sendElsewhere(
  ctx: RunContext,
  given: ExportSource,
  target: ExportTarget,
): Promise<InstanceFacts> {
  const planned = await ctx.learn('plan', () => {
    const found = exportFacts(ctx, given);
    if (found.admin_state === 'up' && !given.shutdown)
      throw wrongInput(
        `instance ${found.name} is running and cannot be sent to another cluster without a shutdown`,
      );
    if (found.disks.length === target.disks.length) return found;
    throw wrongInput(
      `instance ${found.name} has ${counted(found.disks.length, 'disk')}, but the destination cluster expects ${target.disks.length}`,
    );
  });
  const { uuid, owner } = planned;
  await ctx.step('check', owner.node, 'transfer.check', target);
  const facts = await readyForExport(ctx, planned, given);
  await ctx.log(
    `sending ${counted(facts.disks.length, 'disk')} of instance ${facts.name} to another cluster`,
  );
  const args = { ...target, instance: uuid, compress: given.compress };
  await ctx.step('send', owner.node, 'transfer.send', args, { commit: () => staysDown(ctx, facts, given) });
  if (given.remove_instance) ctx.pointOfNoReturn();
  await ctx.log(`the destination cluster received all disks of instance ${facts.name}`);
  if (given.remove_instance) await removeStopped(ctx, facts, given.ignore_remove_failures);
  else await startAfterExport(ctx, facts);
  return facts;
}
