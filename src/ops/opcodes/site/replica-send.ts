/**
 * Sends one recovery point (a backup) of an instance to a paired cluster (the other site), which writes it to
 * its standby, the stopped copy of the instance.
 */

import type { StateView } from '../../../config/api.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import type { SentPoint } from '../../verbs/replica-verbs.ts';
import { unfitForBackup } from '../backup/backup-source.ts';
import { warnOfDoubtfulCopy } from '../backup/doubt-warning.ts';
import { mebibytes } from '../backup/target-lookup.ts';
import { instanceFacts, instanceLocks, needInstance } from '../common/lookup.ts';

const parse = parser({ instance_name: name, wait: optional(flag, false) });

/**
 * A periodic transfer holds the instance's lock. It therefore waits only briefly for the other site, and
 * otherwise leaves the work to the next periodic transfer.
 */
const periodic = { wait_s: 3, urgent: false, patient: true };
/** The default wait is long, because the other site may first have to save all of the standby's disks. */
const default_wait_s = 3_600;

type ConfirmedPoint = Pick<SentPoint, 'id' | 'live'>;
type SendArgs = NodeVerbs['replica.send']['args'];
type SendResult = NodeVerbs['replica.send']['result'];

const wrongState = (text: string): OpError => new OpError('OpPrereqError', text, 'wrong_state');

function planTransfer(state: StateView, uuid: string): { name: string; node: string; site: string } {
  const { name, owner } = instanceFacts(state, uuid);
  const replica = state.get('site_replicas', uuid);
  if (!replica?.schedule) throw wrongState(`instance ${name} is not replicated; see skein replication add`);
  const { role, site } = replica;
  if (role !== 'primary') throw wrongState(`this site is not the primary of instance ${name}`);
  if (state.get('sites', site)?.paused) throw wrongState(`replication with site ${site} is paused`);
  const unfit = unfitForBackup(state, uuid);
  if (unfit !== null) throw wrongState(unfit);
  return { name, node: owner.node, site };
}

async function deliver(ctx: RunContext, prefix: string, args: SendArgs) {
  const { instance } = args;
  const plan = await ctx.learn(`${prefix}-plan`, () => planTransfer(ctx.state, instance));
  const commit = (sent: SendResult): JobCommand[] => {
    if ('wait' in sent) return [];
    const { id, time, size_bytes } = sent;
    return [{ type: 'replica-delivered', time: ctx.wall(), instance, point: { id, time, size_bytes } }];
  };
  const sent = await ctx.step(`${prefix}-send`, plan.node, 'replica.send', args, { commit });
  if (!('wait' in sent)) await warnOfDoubtfulCopy(ctx, `recovery point ${sent.id}`, sent.doubt, plan.name);
  const text =
    'wait' in sent
      ? `site ${plan.site} is not ready for instance ${plan.name}: ${sent.wait}`
      : `sent ${mebibytes(sent.size_bytes)} of instance ${plan.name} to site ${plan.site} as recovery point ${sent.id}; ${sent.method}`;
  return { node: plan.node, id: 'wait' in sent ? null : sent.id, live: 'live' in sent && sent.live, text };
}

/** Records an error of `work` in the instance's replication record, from which `site status` shows it. */
function recordingFailure<T>(
  ctx: RunContext,
  instance: string,
  prefix: string,
  work: Promise<T>,
): Promise<T> {
  return work.catch(async (error: unknown) => {
    if (error instanceof OpError)
      await ctx.commitNow(`${prefix}-failed`, () => [
        { type: 'replica-send-failed', time: ctx.wall(), instance, error: error.message.slice(0, 1_000) },
      ]);
    throw error;
  });
}

async function deliverAndConfirm(ctx: RunContext, prefix: string, args: SendArgs): Promise<ConfirmedPoint> {
  const { instance } = args;
  const { node, id, live, text } = await deliver(ctx, prefix, args);
  if (id === null) throw new OpError('OpExecError', text, 'wrong_state');
  await ctx.log(text);
  const commit = (): JobCommand[] => [{ type: 'replica-confirmed', time: ctx.wall(), instance, id }];
  await ctx.step(`${prefix}-confirm`, node, 'replica.confirm', { instance, id }, { commit });
  return { id, live };
}

/**
 * Sends a new recovery point, and resolves to it once the other site's standby has it. The job must hold the
 * instance's lock.
 * @param prefix The prefix of the step names.
 * @param stopped Given if this job has stopped the guest. An outage of the link then ends the transfer.
 */
export function sendPoint(
  ctx: RunContext,
  instance: string,
  prefix: string,
  stopped?: Pick<SendArgs, 'wait_s' | 'stop_token'>,
): Promise<ConfirmedPoint> {
  const args = { instance, wait_s: default_wait_s, urgent: true, patient: !stopped, ...stopped };
  return recordingFailure(ctx, instance, prefix, deliverAndConfirm(ctx, prefix, args));
}

/**
 * The result is the point's ID, or null if the other site was not ready. Without `wait`, the job ends as soon
 * as the other site has the files.
 */
export const replicaSend: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_REPLICA_SEND',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ instance_name }) => summary('OP_REPLICA_SEND', instance_name),
  locks: ({ instance_name }, state) => instanceLocks(state, instance_name),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, { instance_name, wait }) {
    const instance = await ctx.learn('instance', () => needInstance(ctx.state, instance_name).uuid);
    if (wait) return (await sendPoint(ctx, instance, 'point')).id;
    const { id, text } = await recordingFailure(
      ctx,
      instance,
      'point',
      deliver(ctx, 'point', { instance, ...periodic }),
    );
    await ctx.log(text);
    return id;
  },
};
