/**
 * Balances the cluster by moving one instance at a time. Each move is the best one in the current state, and
 * runs as a separate job. Balancing ends when no move is worthwhile, after `max_moves` moves, or as soon as
 * the cluster is not healthy.
 */

import { levelHas } from '../../../config/levels.ts';
import { hasReason } from '../../../errors/error-info.ts';
import { nextMove, reliefText } from '../../../placement/balance/balance-plan.ts';
import { counted } from '../../../text/quantities.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { lastingTrouble } from '../../maintenance/trouble.ts';
import { flag, integer, name, nullable, number, optional, parser } from '../../params.ts';
import { type GivenMove, given_moves } from '../../planning/given-moves.ts';
import { loadFacts } from '../../planning/load-facts.ts';
import { howItMoves, moveOp } from '../../planning/move-op.ts';
import { supposeResync } from '../../preview/child-moves.ts';
import type { Preview } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, needGroup, needInstance, needNode } from '../common/lookup.ts';

export const balance_id = 'OP_BALANCE_RUN';

const parse = parser({
  group_name: nullable(name),
  max_moves: optional(integer(1, 1_000), 50),
  min_gain: optional(number(0, 1_000), 0.01),
  gain_per_gib: optional(number(0, 1_000), 0),
  gain_per_down_s: optional(number(0, 1_000), 0),
  allow_restart: optional(flag, false),
  skein_moves: given_moves,
  measured_load: optional(flag, false),
  busy_percent: nullable(integer(10, 95)),
});

interface BalanceParams {
  readonly group_name: string | null;
  readonly max_moves: number;
  readonly min_gain: number;
  readonly gain_per_gib: number;
  readonly gain_per_down_s: number;
  /** Instances that run and cannot be migrated may be stopped and started elsewhere. */
  readonly allow_restart: boolean;
  /** The moves to make, or null if the job chooses each move itself. */
  readonly skein_moves: readonly GivenMove[] | null;
  /** If true, instances are weighted by their CPU load of the last ten minutes, instead of equally. */
  readonly measured_load: boolean;
  /** If set, the rules of automatic balancing by load apply. A job of an older release lacks it. */
  readonly busy_percent?: number | null;
}

export const balanceRun: Opcode<BalanceParams> = {
  id: balance_id,
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse,
  summary: (given) => summary(balance_id, given.group_name ?? 'all groups'),
  locks: () => [],
  async run(ctx: RunContext, given) {
    ctx.intend((preview) => previewBalancing(preview, given));
    // Completed moves are not rolled back.
    ctx.pointOfNoReturn();
    const group = await ctx.learn('group', () => groupToBalance(ctx, given));
    /** Nodes that have refused an instance take no further part in this job. */
    const left_out: string[] = [];
    for (let turn = 0; ; turn += 1) {
      const moves = turn - left_out.length;
      const next = await ctx.learn(`move-${turn}`, () => planMove(ctx, given, group, moves, left_out));
      if (next === 'canceled') throw new OpCanceled();
      if (next === null) return { moves };
      if ('trouble' in next)
        throw new OpError(
          'OpExecError',
          `stopped after ${counted(moves, 'move')}: ${next.trouble}`,
          'wrong_state',
        );
      await ctx.log(`moves ${next.text}`);
      const { job, problem, info } = await runChild(ctx, `move-${turn}`, next.op, `balancing ${ctx.job}`);
      const target = String(next.op['target_node_uuid']);
      if (info.reason === 'node-unsuitable' && !given.skein_moves && !left_out.includes(target)) {
        await ctx.log(`${problem}; balancing the other nodes`, 'warning');
        left_out.push(target);
      } else if (problem !== null)
        throw new OpError('OpExecError', `job ${job} failed after ${counted(moves, 'move')}: ${problem}`);
    }
  },
};

function groupToBalance(ctx: RunContext, given: BalanceParams): string | null {
  if (given.busy_percent && !levelHas(clusterOf(ctx.state).feature_level, 'balancing by load'))
    throw new OpError(
      'OpPrereqError',
      'balancing by load needs feature level 6; run skein cluster upgrade',
      'wrong_state',
    );
  return given.group_name === null ? null : needGroup(ctx.state, given.group_name).uuid;
}

async function planMove(
  ctx: RunContext,
  given: BalanceParams,
  group: string | null,
  moves: number,
  left_out: readonly string[],
) {
  const { min_gain, gain_per_gib, gain_per_down_s, busy_percent } = given;
  const trouble = await lastingTrouble(ctx);
  if (cancelWanted(ctx)) return 'canceled' as const;
  if (trouble !== null) return { trouble };
  if (moves >= given.max_moves) return null;
  if (given.skein_moves) return givenMove(ctx, given.skein_moves[moves], given.allow_restart);
  const cpu_load = given.measured_load ? await ctx.ports.measuredLoad?.() : undefined;
  const by_load = busy_percent ? await loadFacts(ctx.state, ctx.ports, ctx.wall(), busy_percent) : undefined;
  const request = {
    ...(by_load && { by_load }),
    ...(cpu_load && { cpu_load }),
    type: 'balance' as const,
    group,
    max_moves: 1,
    min_gain,
    gain_per_gib,
    gain_per_down_s,
    allow_restart: given.allow_restart,
    left_out,
  };
  const plan = await ctx.ports.placement.report(request);
  const best = nextMove(plan);
  if (best === undefined) return null;
  const { instance, from, to, gain } = best;
  const now = ctx.state.get('instances', instance.uuid);
  // If the instance was removed in the meantime, the job of the move will report that.
  const how = now === undefined ? 'stays-down' : howItMoves(clusterOf(ctx.state), now);
  const load = reliefText(best);
  const why = load === null ? `gains ${gain.toFixed(8)}` : `because ${load}`;
  return {
    text: `instance ${instance.name} from ${from.name} to ${to.name}, ${why}`,
    op: by_load ? moveOp(instance, to, 'migrates', false) : moveOp(instance, to, how, given.allow_restart),
  };
}

async function previewBalancing(preview: Preview, given: BalanceParams): Promise<void> {
  const group = groupToBalance(preview.context, given);
  const left_out: string[] = [];
  for (let turn = 0; ; turn += 1) {
    const next = await planMove(preview.context, given, group, turn - left_out.length, left_out);
    if (next === null || next === 'canceled') return;
    if ('trouble' in next) throw new OpError('OpExecError', `would stop: ${next.trouble}`, 'wrong_state');
    supposeResync(preview, String(next.op['instance_uuid']));
    const error = await preview.job(next.op);
    if (error === null) continue;
    const target = String(next.op['target_node_uuid']);
    if (!hasReason(error, 'node-unsuitable') || given.skein_moves || left_out.includes(target))
      return preview.refuse(String(next.op['instance_name']), error);
    left_out.push(target);
  }
}

/**
 * Prepares a move that the caller has planned, or returns null if no move is left. The job of the move checks
 * that the target node can take the instance.
 */
function givenMove({ state }: RunContext, move: GivenMove | undefined, allow_restart: boolean) {
  if (move === undefined) return null;
  const [name, from, to] = move;
  const instance = needInstance(state, name);
  if (instance.owner.node !== needNode(state, from).uuid)
    return { trouble: `the plan is out of date, because instance ${name} is no longer on node ${from}` };
  const op = moveOp(instance, needNode(state, to), howItMoves(clusterOf(state), instance), allow_restart);
  return { text: `instance ${name} from ${from} to ${to}`, op };
}
