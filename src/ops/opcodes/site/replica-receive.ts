/**
 * Accepts a recovery point (a backup of an instance) that has arrived from a paired cluster (the other site),
 * and writes it to the standby, which is the stopped local copy of that instance. If no point has arrived, it
 * finishes the work that an earlier job has left.
 */

import type { StateView } from '../../../config/api.ts';
import { levelHasCommand } from '../../../config/commands.ts';
import type { Doubt } from '../../../config/copies/doubt-marks.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { LockRequest } from '../../../config/model.ts';
import { comparisonOf, mayCompare } from '../../../config/sites/comparison.ts';
import type { SiteReplica } from '../../../config/sites/replica.ts';
import {
  expiredPoints,
  needsReceive,
  olderPoints,
  pointAges,
  secondsToExpiry,
} from '../../../config/sites/standby.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import type { AcceptedPoint } from '../../verbs/replica-verbs.ts';
import { warnOfDoubtfulSource } from '../backup/doubt-warning.ts';
import { seriesLocks } from '../backup/target-lookup.ts';
import { clusterOf } from '../common/lookup.ts';
import { bringToPoint, needStandby, placePoint, standbyLocks } from './bring-to-point.ts';
import { compareDisks } from './verify/compare-disks.ts';

const parse = parser({ instance_uuid: name });

type ReceiveParams = ReturnType<typeof parse>;

/**
 * A standby on a dead host is rebuilt only after its update is overdue by this long. A host that merely
 * restarts is not worth copying all of a standby's data.
 */
const rebuild_after_s = 600;

interface Work {
  /** The ID of the incoming point if it has arrived completely, and otherwise null. */
  readonly incoming: string | null;
  /** The ID of the point to write. If null, the standby's disks are saved as a recovery point instead. */
  readonly id: string | null;
  readonly is_recorded: boolean;
  readonly standby: { readonly name: string; readonly node: string } | null;
  readonly may_rebuild: boolean;
  /** Set if the instance was removed, and only these points remain to be deleted. */
  readonly expired?: readonly string[];
  /**
   * The standby's disks are compared with their checksums if the sender is waiting for the point to be
   * written and the original guest is in this state. Undefined below feature level 5.
   */
  readonly compare_if?: AcceptedPoint['awaited'] | null;
}

/**
 * Returns the value of `compare_if`. A planned move between the sites sends two points. The disks are
 * compared only after the first, because the guests are down while the second is sent.
 */
function comparedIf(replica: SiteReplica): Work['compare_if'] {
  if (!comparisonOf(replica).before_switch) return null;
  if (replica.was_running) return 'running';
  return replica.compared ? null : 'stopped';
}

function findWork(ctx: RunContext, uuid: string): Work | null {
  const replica = ctx.state.get('site_replicas', uuid);
  if (replica === undefined || !needsReceive(ctx.state, replica)) return null;
  const { points, applied, loading, seed } = replica;
  const incoming = replica.incoming?.complete ? replica.incoming.id : null;
  const id = incoming ?? (seed ? null : points.at(-1)!.id);
  const instance = ctx.state.get('instances', uuid);
  const overdue = points.findIndex((point) => point.id === (applied ?? loading?.from)) + 1;
  return {
    incoming,
    id,
    is_recorded: points.some((point) => point.id === id),
    standby: instance ? { name: instance.name, node: instance.owner.node } : null,
    may_rebuild: (pointAges(replica, ctx.wall())[overdue] ?? 0) > rebuild_after_s,
    ...(incoming === null &&
      secondsToExpiry(ctx.state, replica) === 0 && {
        expired: olderPoints(replica).map((point) => point.id),
      }),
    ...(mayCompare(ctx.state) && { compare_if: comparedIf(replica) }),
  };
}

/** Turns a failure into a warning, for steps without which replication can continue. */
function orWarn<T>(ctx: RunContext, outcome: string, step: Promise<T>): Promise<T | null> {
  return step.catch(async (error: unknown) => {
    if (!(error instanceof OpError)) throw error;
    await ctx.log(`${outcome}: ${error.message}`, 'warning');
    return null;
  });
}

/** Below feature level 7, only the point's manifest has the mark. */
function doubtMark(ctx: RunContext, instance: string, id: string, doubt: Doubt | undefined): JobCommand[] {
  const is_known = levelHasCommand(clusterOf(ctx.state).feature_level, 'replica-point-doubt');
  return doubt && is_known ? [{ type: 'replica-point-doubt', time: ctx.wall(), instance, id, doubt }] : [];
}

async function seed(ctx: RunContext, instance: string, { standby }: Work): Promise<void> {
  const outcome = 'the disks were not saved as a recovery point, so the next transfer may be a full one';
  const point =
    standby && (await orWarn(ctx, outcome, ctx.step('seed', standby.node, 'replica.seed', { instance })));
  const saved = point && { id: point.id, size_bytes: point.size_bytes };
  await ctx.commit('seeded', [
    { type: 'replica-seeded', time: ctx.wall(), instance, saved },
    ...(point ? doubtMark(ctx, instance, point.id, point.doubt) : []),
  ]);
}

/**
 * Whether a rehearsal (a test of disaster recovery) is copying this standby's points. Locks cannot tell: a
 * rehearsal takes none on the points, because it must delay neither replication nor a real takeover.
 */
function isBeingCopied(state: StateView, uuid: string): boolean {
  return state
    .find('jobs', 'open')
    .some(({ ops }) =>
      ops.some(({ input }) => input.OP_ID === 'OP_REPLICA_COPY' && input['instance_uuid'] === uuid),
    );
}

async function accept(ctx: RunContext, instance: string, id: string): Promise<AcceptedPoint> {
  const { node } = await ctx.learn('accept-node', () => placePoint(ctx, instance, id));
  const accepted = await ctx.step('accept', node, 'replica.accept', { instance, id });
  const { size_bytes } = accepted;
  await ctx.commit('accepted', [
    { type: 'replica-point-add', time: ctx.wall(), instance, id, size_bytes },
    ...doubtMark(ctx, instance, id, accepted.doubt),
  ]);
  await warnOfDoubtfulSource(ctx, `recovery point ${id}`, accepted.doubt);
  return accepted;
}

async function compact(ctx: RunContext, instance: string, id: string, work: Work): Promise<void> {
  const node = await ctx.learn('compact-node', () => {
    const standby = ctx.state.get('instances', instance);
    return standby && standby.name === work.standby?.name && !isBeingCopied(ctx.state, instance)
      ? standby.owner.node
      : null;
  });
  if (node === null) return;
  const step = ctx.step('compact', node, 'replica.compact', { instance, id });
  if ((await orWarn(ctx, 'the recovery points were not compacted', step))?.intact !== false) return;
  const point = { time: ctx.wall(), instance, id };
  await ctx.commit('damaged', [
    work.compare_if === undefined
      ? { type: 'replica-load-begin', ...point, from: null, created: false }
      : {
          type: 'replica-damaged',
          ...point,
          job: ctx.job,
          text: `its disks differed from recovery point ${id}`,
        },
  ]);
  await ctx.log(`the standby's disks differ from recovery point ${id}, so they are written again`, 'warning');
  await bringToPoint(ctx, instance, id);
}

async function prune(ctx: RunContext, instance: string, id: string): Promise<void> {
  const plan = await ctx.learn('expired', () => {
    if (isBeingCopied(ctx.state, instance)) return null;
    const expired = expiredPoints(needStandby(ctx.state, instance), ctx.wall());
    return { node: placePoint(ctx, instance, id).node, ids: expired.map((point) => point.id) };
  });
  if (plan === null) return;
  await orWarn(
    ctx,
    'expired recovery points were not deleted',
    deletePoints(ctx, plan.node, instance, plan.ids),
  );
}

function deletePoints(
  ctx: RunContext,
  node: string,
  instance: string,
  ids: readonly string[],
  why: { readonly removed?: true } = {},
): Promise<unknown> {
  const args = { instance, ids, ...why };
  return ctx.step('prune', node, 'replica.prune', args, {
    commit(result) {
      const deleted = ids.filter((id) => !result?.kept.includes(id));
      return [{ type: 'replica-points-remove', time: ctx.wall(), instance, ids: deleted }];
    },
  });
}

async function expire(ctx: RunContext, instance: string, ids: readonly string[]): Promise<void> {
  const { node } = await ctx.learn('expire-node', () => placePoint(ctx, instance, ids[0]!));
  await deletePoints(ctx, node, instance, ids, { removed: true });
}

async function receive(ctx: RunContext, instance: string, work: Work): Promise<void> {
  const { id, incoming, is_recorded, standby, may_rebuild } = work;
  if (work.expired) return expire(ctx, instance, work.expired);
  if (id === null) return seed(ctx, instance, work);
  const accepted = is_recorded ? null : await accept(ctx, instance, id);
  // Pruning comes before writing, so that points expire even if the standby cannot be written.
  if (incoming !== null) await prune(ctx, instance, id);
  await bringToPoint(ctx, instance, id, { may_rebuild, accepted: incoming !== null });
  if (standby === null) return;
  if (accepted?.compact) await compact(ctx, instance, id, work);
  if (!accepted?.awaited || accepted.awaited !== work.compare_if) return;
  await compareDisks(ctx, instance, ctx.job, () => true);
  await ctx.commit('compared-unasked', [
    { type: 'replicas-expect-switch', time: ctx.wall(), instances: [instance], expected: false },
  ]);
}

export function receiveLocks({ instance_uuid }: ReceiveParams, state: StateView): readonly LockRequest[] {
  const replica = state.get('site_replicas', instance_uuid);
  const site = replica && state.get('sites', replica.site);
  return [
    ...standbyLocks(state, instance_uuid),
    ...(site ? seriesLocks(state, site.target, replica.folder, true) : []),
  ];
}

export const replicaReceive: Opcode<ReceiveParams> = {
  id: 'OP_REPLICA_RECEIVE',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ instance_uuid }) => summary('OP_REPLICA_RECEIVE', instance_uuid),
  locks: receiveLocks,
  locksLeft: receiveLocks,
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, { instance_uuid: instance }) {
    const work = await ctx.learn('work', () => findWork(ctx, instance));
    if (work === null) return null;
    const finish = (error: string | null): Promise<unknown> =>
      ctx.commit('received', [
        { type: 'replica-received', time: ctx.wall(), instance, id: work.incoming, error },
      ]);
    try {
      await receive(ctx, instance, work);
    } catch (error) {
      if (error instanceof OpError) await finish(error.message.slice(0, 1_000));
      throw error;
    }
    await finish(null);
    return work.id;
  },
};
