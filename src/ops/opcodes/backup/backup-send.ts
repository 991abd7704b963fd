/**
 * Sends the disks of an instance to another cluster, which has created a matching instance and is waiting for
 * them. The guest is stopped during the transfer, and runs here again if the transfer certainly has failed.
 *
 * An instance that is to be removed is marked offline before its last byte leaves, because the other cluster
 * may run it from then on. Without an answer, it stays offline with its disks until an administrator decides.
 */

import { lossOfSent } from '../../../config/copies/leaving.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { ExportTarget } from '../../verbs/export-verbs.ts';
import { type InstanceFacts, needInstance } from '../common/lookup.ts';
import { permitByReport } from '../common/report-permit.ts';
import { removeStopped } from '../instance/instance-remove.ts';
import {
  type ExportSource,
  exportFacts,
  readyForExport,
  startAfterExport,
  staysDown,
  toExport,
} from './export-source.ts';
import { causeOf, checkLeaving, endHold, holdOffline, unsettledError, unsettledText } from './leaving.ts';

/**
 * Sends the last piece. Returns whether the answer allows the removal of the instance.
 * @throws OpError if the transfer has failed, or if its outcome is unknown.
 */
async function finish(
  ctx: RunContext,
  facts: InstanceFacts,
  { x509_key_name }: ExportTarget,
): Promise<boolean> {
  const { uuid, name, owner, admin_state } = facts;
  await holdOffline(ctx, uuid, 'sent');
  const delivery = await ctx
    .step('finish', owner.node, 'transfer.finish', { instance: uuid, x509_key_name })
    .catch((error: unknown) => ({ kind: 'unanswered', text: causeOf(error) }) as const);
  switch (delivery.kind) {
    case 'unanswered':
      throw unsettledError(name, 'sent', delivery.text);
    case 'failed':
      await endHold(ctx, uuid, admin_state, facts.admin_state_source);
      await startAfterExport(ctx, facts);
      throw new OpError(
        'OpExecError',
        `${delivery.text}; check the job log on the destination cluster`,
        'environment_error',
      );
    case 'received': {
      const cause = 'the destination has all disks, but its release 0.3.0 or older may still delete them';
      await ctx.log(unsettledText(name, 'sent', cause), 'warning');
      return false;
    }
    case 'committed':
    case 'closed':
      await endHold(ctx, uuid, admin_state === 'offline' ? 'offline' : 'down');
      return true;
  }
}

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
    if (given.remove_instance) checkLeaving(ctx, found.uuid);
    if (found.disks.length === target.disks.length) return found;
    throw wrongInput(
      `instance ${found.name} has ${counted(found.disks.length, 'disk')}, but the destination cluster expects ${target.disks.length}`,
    );
  });
  const { uuid, owner } = planned;
  await ctx.step('check', owner.node, 'transfer.check', target);
  ctx.intend(toExport(planned, given, true, `send instance ${planned.name} to the other cluster`));
  const facts = await readyForExport(ctx, planned, given);
  await ctx.log(
    `sending ${counted(facts.disks.length, 'disk')} of instance ${facts.name} to another cluster`,
  );
  const args = { ...target, instance: uuid, compress: given.compress };
  // A job that release 0.3.0 began has recorded the step `send`, which does not hold the last piece back.
  const sent =
    given.remove_instance && ctx.upcoming() !== 'send'
      ? await ctx.step(
          'send-disks',
          owner.node,
          'transfer.send',
          { ...args, hold_end: true },
          {
            undo: { verb: 'transfer.close', args: { instance: uuid } },
            commit: (result) => (result === 'held' ? [] : staysDown(ctx, facts, given)),
          },
        )
      : await ctx.step('send', owner.node, 'transfer.send', args, {
          commit: () => staysDown(ctx, facts, given),
        });
  if (given.remove_instance) ctx.pointOfNoReturn();
  if (sent === 'held' && !(await finish(ctx, facts, target))) return facts;
  await ctx.log(`the destination cluster received all disks of instance ${facts.name}`);
  const permit = () => permitByReport(ctx, () => lossOfSent(ctx.state, needInstance(ctx.state, uuid)));
  if (given.remove_instance) await removeStopped(ctx, facts, permit, given.ignore_remove_failures);
  else await startAfterExport(ctx, facts);
  return facts;
}
