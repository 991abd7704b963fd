/**
 * Replicates several instances to the paired cluster now, by sending a recovery point (a backup) of each, and
 * waits until that cluster has written them to its stopped copies of the instances.
 */

import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, nullable, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import {
  type Choice,
  type Chosen,
  choice_params,
  chooseReplicas,
  namesOf,
  toEnroll,
  transferSlots,
} from './chosen.ts';
import { awaitEach, type Failure, submitEach, throwFailures } from './each-instance.ts';

export async function sendEach(
  ctx: RunContext,
  chosen: readonly Chosen[],
  step = 'send',
): Promise<readonly Failure[]> {
  const slots = await ctx.learn('slots', () => transferSlots(ctx.state));
  const children = await submitEach(
    ctx,
    step,
    chosen,
    () => ({ OP_ID: 'OP_REPLICA_SEND', wait: true }),
    slots,
  );
  return awaitEach(ctx, step, children, `the transfers, beginning with job ${children[0]?.job}`);
}

export const replicationRun: Opcode<Choice> = {
  id: 'OP_REPLICATION_RUN',
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse: parser({ site_name: nullable(name), ...choice_params }),
  summary: ({ site_name }) => summary('OP_REPLICATION_RUN', site_name),
  locks: () => [],
  async run(ctx: RunContext, given) {
    // Wait until every instance that a replication rule covers has its replication record. The leader creates
    // that record only a moment after the job that has created or tagged the instance has ended.
    await ctx.until(() => toEnroll(ctx.state).length === 0, 5_000);
    const chosen = await ctx.learn('instances', () => chooseReplicas(ctx.state, given, ['primary']));
    await ctx.log(`instances to send: ${namesOf(chosen)}`);
    ctx.pointOfNoReturn();
    await throwFailures(ctx, await sendEach(ctx, chosen), 'could not be sent');
    await ctx.log(`the other site has a new recovery point of ${counted(chosen.length, 'instance')}`);
    return null;
  },
};
