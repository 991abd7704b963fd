/**
 * Empties a storage pool. It runs child jobs for each instance and each detached disk in turn, so only one
 * instance is locked at a time. A failed move neither stops the others nor rolls them back.
 */

import type { StateView } from '../../../config/api.ts';
import type { Disk, OpInput } from '../../../config/model.ts';
import { nodesUsing, poolContents } from '../../../config/storage/pool-contents.ts';
import {
  allPools,
  configuredPools,
  isSamePlace,
  type Pool,
  poolOnNode,
} from '../../../config/storage/pools.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { name, nullable, parser, shorten, wrongInput } from '../../params.ts';
import { previewChild } from '../../preview/child-moves.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf } from '../common/lookup.ts';
import { planDetachedMove } from '../disk/disk-move.ts';
import { rate_limit } from '../disk/instance-move-disk.ts';
import { isInPool, planMove } from '../disk/move-plan.ts';

const parse = parser({ pool_name: name, target_pool: nullable(name), rate_limit });
type Given = ReturnType<typeof parse>;

interface Move {
  /** A description of the disks for messages. */
  readonly what: string;
  /** The UUID of the instance, or null for a detached disk. */
  readonly instance: string | null;
  readonly disks: readonly string[];
  readonly pool: string;
}

/** A message names at most this many obstacles. */
const max_named = 5;

function firstOf(texts: readonly string[]): string {
  const more = texts.length > max_named ? [`and ${texts.length - max_named} more`] : [];
  return [...texts.slice(0, max_named), ...more].join('; ');
}

function targetOf(state: StateView, source: Pool, disk: Disk): string {
  const target =
    configuredPools(clusterOf(state)).find(
      ({ origin, kind }) => origin === 'default' && kind === source.kind,
    ) ?? poolOnNode(state, { dev_type: disk.dev_type }, nodesUsing(state, disk)[0] ?? '');
  if (target !== undefined && !isSamePlace(target, source)) return target.name;
  throw wrongInput(
    `${source.name} is the default pool, so choose another one with --to POOL`,
    invalidParameter('target_pool'),
  );
}

/** Returns why the move's own job would refuse it now, if it would. */
function refusalOf(ctx: RunContext, { what, instance, disks, pool }: Move): readonly string[] {
  // The space is checked but not claimed, because the child job claims it.
  const placement: RunContext['ports']['placement'] = {
    ...ctx.ports.placement,
    claim: (_, check) => check([]),
  };
  const trial = { ...ctx, ports: { ...ctx.ports, placement } };
  try {
    if (instance === null) planDetachedMove(trial, { disk: disks[0]!, pool, rate_limit: null });
    else planMove(trial, { instance, disks, pool, rate_limit: null });
    return [];
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    return [`${what}: ${error.message}`];
  }
}

function planDrain(
  ctx: RunContext,
  { pool_name, target_pool }: Given,
): { source: Pool; moves: readonly Move[] } {
  const { state } = ctx;
  const source = allPools(state).find((pool) => pool.name === pool_name);
  if (source === undefined)
    throw new OpError('OpPrereqError', `there is no storage pool ${shorten(pool_name)}`, 'unknown_entity');
  if (target_pool === pool_name)
    throw wrongInput(
      `storage pool ${pool_name} cannot be drained into itself`,
      invalidParameter('target_pool'),
    );
  // A disk that waits for its guest to release it belongs to neither kind, and is reported at the end.
  const held = state
    .list('disks')
    .filter((disk) => disk.detached || state.get('instances', disk.instance)?.disks.includes(disk.uuid))
    .filter((disk) => isInPool(ctx, disk, nodesUsing(state, disk)[0] ?? '', source));
  // UEFI variables and TPM state cannot move under a guest, which must not keep its other disks from moving.
  const jobOf = ({ instance, uuid, role }: Disk): string => `${instance || uuid} ${role !== undefined}`;
  const moves = [...Map.groupBy(held, jobOf).values()].map((disks): Move => {
    const first = disks[0]!;
    const instance = state.get('instances', first.instance);
    return {
      what: instance
        ? `${disks
            .map(({ iv_name }) => iv_name)
            .sort()
            .join(', ')} of ${instance.name}`
        : `the detached disk ${first.name ?? first.uuid}`,
      instance: instance?.uuid ?? null,
      disks: disks.map(({ uuid }) => uuid),
      pool: target_pool ?? targetOf(state, source, first),
    };
  });
  const refusals = moves.flatMap((move) => refusalOf(ctx, move));
  if (refusals.length > 0)
    throw new OpError(
      'OpPrereqError',
      `storage pool ${pool_name} cannot be drained: ${firstOf(refusals)}`,
      'wrong_state',
    );
  return { source, moves };
}

/** Returns the opcode for the move, or null if its disks have been moved or removed since it was planned. */
function opOf(state: StateView, { instance, disks: planned, pool }: Move, given: Given): OpInput | null {
  const disks = planned.filter((uuid) => state.get('disks', uuid)?.instance === (instance ?? ''));
  if (disks.length === 0) return null;
  const how = { pool, rate_limit: given.rate_limit };
  if (instance === null) return { OP_ID: 'OP_DISK_MOVE', disk: disks[0], ...how };
  const instance_name = state.get('instances', instance)!.name;
  return { OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name, instance_uuid: instance, disks, ...how };
}

export const poolDrain: Opcode<Given> = {
  id: 'OP_POOL_DRAIN',
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse,
  summary: ({ pool_name }) => summary('OP_POOL_DRAIN', pool_name),
  locks: ({ pool_name }) => [{ name: `evacuation/pool-${pool_name}`, exclusive: true }],
  async run(ctx: RunContext, given) {
    const { source, moves } = await ctx.learn('moves', () => planDrain(ctx, given));
    ctx.intend(async (preview) => {
      for (const move of moves) await previewChild(preview, move.what, opOf(ctx.state, move, given) ?? []);
    });
    ctx.pointOfNoReturn();
    for (const [at, move] of moves.entries()) {
      const op = await ctx.learn(`move-${at}`, () => opOf(ctx.state, move, given));
      if (op === null) continue;
      ctx.progress({ text: move.what, done: at, total: moves.length, unit: '', eta_s: null });
      await ctx.log(`${at + 1} of ${moves.length}: moving ${move.what} to pool ${move.pool}`);
      const why = `drain ${ctx.job} of storage pool ${source.name}`;
      const { job, problem } = await runChild(ctx, `move-${at}`, op, why, () => cancelWanted(ctx));
      if (await ctx.learn(`canceled-${at}`, () => cancelWanted(ctx))) throw new OpCanceled();
      if (problem !== null) await ctx.log(`job ${job} failed to move ${move.what}: ${problem}`, 'warning');
    }
    const left = await ctx.learn('left', () =>
      firstOf([
        ...new Set(
          [...poolContents(ctx.state, source)].flatMap(({ what, is_former }) => (is_former ? [] : what)),
        ),
      ]),
    );
    if (left !== '')
      throw new OpError('OpExecError', `storage pool ${source.name} still holds ${left}`, 'wrong_state');
    return null;
  },
};
