/**
 * Receives an instance from another cluster, by filling its new disks with the data that the source cluster
 * sends. As in Ganeti, the job log tells the client where the disks are to be sent, and the client passes
 * this on to the source cluster.
 *
 * The job passes its point of no return before the source can remove its instance. A Skein source waits for
 * a receipt, so that is just before the receipt. Ganeti waits for nothing, so it is before the first byte.
 */

import { permitWithoutProof } from '../../../config/copies/rule.ts';
import type { Disk, Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import { instanceFacts } from '../common/lookup.ts';
import { removeStopped } from '../instance/instance-remove.ts';
import { runRenameScript } from '../instance/instance-rename.ts';
import { isInProject } from '../project/project-limits.ts';
import type { Sender } from './instance-arrival.ts';
import { causeOf, endHold, holdOffline, unsettledError } from './leaving.ts';

/** The time that the source cluster has to learn where to send the disks, and to connect. */
const connect_timeout_s = 180;

type Arriving = Pick<Instance, 'uuid' | 'primary_node' | 'name' | 'os'>;
type Offer = NodeVerbs['transfer.listen']['result'];
type ItsDisk = Pick<Disk, 'uuid' | 'size' | 'mirror'>;

/**
 * Starts listening for the disks. This runs before anything is created, and fails if the source cluster is
 * not authorized to send.
 */
export function expectDisks(
  ctx: RunContext,
  { uuid, primary_node, os }: Arriving,
  disks: readonly ItsDisk[],
  from: Sender,
): Promise<Offer> {
  return ctx.step(
    'listen',
    primary_node,
    'transfer.listen',
    {
      instance: uuid,
      disks: disks.length,
      os,
      source_handshake: from.handshake,
      source_x509_ca: from.x509_ca,
      timeout_ms: (connect_timeout_s + from.shutdown_timeout_s) * 1000,
    },
    { undo: { verb: 'transfer.close', args: { instance: uuid } } },
  );
}

type Receiver = (
  ctx: RunContext,
  instance: Arriving,
  from: Sender,
  offer: Offer,
) => Promise<readonly number[]>;

const announce = (ctx: RunContext, { disks, x509_ca }: Offer): Promise<void> =>
  ctx.logImport({ disks, x509_ca });

const fromSkein: Receiver = async (ctx, { uuid, primary_node, name }, { compress }, offer) => {
  await announce(ctx, offer);
  const args = { instance: uuid, compress };
  // A job that release 0.3.0 began has recorded the step `receive`, which sends the receipt by itself.
  const { sizes_mib, held } = await (ctx.upcoming() === 'receive'
    ? ctx.step('receive', primary_node, 'transfer.receive', args)
    : ctx.step('receive-disks', primary_node, 'transfer.receive', { ...args, hold_receipt: true }));
  ctx.pointOfNoReturn();
  if (!held) return sizes_mib;
  // The Raft log has the point of no return once this step has begun, which is before the node acts.
  const problem = await ctx
    .step('confirm', primary_node, 'transfer.confirm', { instance: uuid })
    .then(({ is_sent }) => (is_sent ? null : 'the connection to the source cluster was lost'), causeOf);
  if (problem === null || sizes_mib.length === 0) return sizes_mib;
  // A source with release 0.3.0 restarts its guest if it gets no receipt, so this one must not start.
  await holdOffline(ctx, uuid, 'received');
  throw unsettledError(name, 'received', problem);
};

const fromGaneti: Receiver = async (ctx, { uuid, primary_node, name }, { compress }, offer) => {
  ctx.checkCanceled();
  await holdOffline(ctx, uuid, 'receiving');
  await announce(ctx, offer);
  const args = { instance: uuid, compress, report_unsent: true } as const;
  const { sizes_mib, unsent } = await ctx
    .step('receive-disks', primary_node, 'transfer.receive', args)
    .catch((error: unknown) => Promise.reject(unsettledError(name, 'receiving', causeOf(error))));
  await endHold(ctx, uuid);
  if (unsent === undefined) return sizes_mib;
  const facts = await ctx.learn('unsent', () => instanceFacts(ctx.state, uuid));
  await removeStopped(ctx, facts, () => permitWithoutProof('empty', 'disks that were not sent'), true);
  throw new OpError('OpExecError', unsent, 'environment_error');
};

/**
 * Receives the disks. Once they have arrived, no failure removes the instance, because the source cluster may
 * have removed its own copy.
 */
export async function takeDisks(
  ctx: RunContext,
  instance: Arriving,
  disks: readonly ItsDisk[],
  from: Sender,
  offer: Offer,
): Promise<void> {
  const { uuid, primary_node, name, os } = instance;
  const receive = offer.from_ganeti && ctx.upcoming() !== 'receive' ? fromGaneti : fromSkein;
  const sizes_mib = await receive(ctx, instance, from, offer);
  await ctx.log(`received all disks of instance ${from.instance_name}`);
  for (const [at, disk] of disks.entries()) {
    const size = sizes_mib[at]!;
    if (size <= disk.size) continue;
    await ctx.log(`disk ${at} had ${size} MiB on the source cluster, not ${disk.size} MiB`);
    await ctx.commit(`grow-${at}`, [
      {
        type: 'disk-grow',
        time: ctx.wall(),
        uuid,
        if_epoch: 1,
        disk: disk.uuid,
        size,
        ...(isInProject(ctx, uuid) && { measured: true }),
      },
    ]);
    for (const node of disk.mirror?.nodes ?? [primary_node])
      await ctx.step(`grow-${at}`, node, 'disk.grow', { disk: disk.uuid }, { tolerate_lost: true });
  }
  if (name !== from.instance_name && os !== '')
    await runRenameScript(ctx, uuid, primary_node, from.instance_name);
}
