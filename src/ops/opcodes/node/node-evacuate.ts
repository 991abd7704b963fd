/**
 * Moves all instances and replicas off a node, one at a time and each in a separate job. One plan for all
 * moves is recorded before the first move, and a new leader continues with it. Nothing is moved unless
 * everything can be moved.
 *
 * Completed moves are not rolled back. The evacuation ends at the first job that fails, or between two moves
 * if it is canceled. The node is marked as drained only with `skein_drain`.
 */

import { because } from '../../../errors/error-info.ts';
import type { CopyMove, EvacuationMove } from '../../../placement/allocate/evacuation-plan.ts';
import type { HowItMoves } from '../../../placement/model/cluster.ts';
import { counted } from '../../../text/quantities.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { flag, name, nullable, oneOf, optional, parser, wrongInput } from '../../params.ts';
import { plan_step } from '../../planning/choices.ts';
import {
  type EvacuationMode,
  evacuation_modes,
  evacuationRefusal,
  type LocalAction,
  type LocalStep,
  local_actions,
  planEvacuation,
  restartRefusal,
} from '../../planning/evacuation.ts';
import { type GivenMove, given_moves } from '../../planning/given-moves.ts';
import { gaveWay, goesDown } from '../../planning/going-down.ts';
import { rememberHome, setDrained } from '../../planning/home.ts';
import { howItMoves, moveOp, runPlannedMove, secondaryOp } from '../../planning/move-op.ts';
import { built_in_allocator } from '../../planning/pick-node.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, findNode, node_ref, refOf } from '../common/lookup.ts';
import { awaitSecondCopy } from '../disk/secondary-replica.ts';
import { drainLocal } from './local-instances.ts';
import { previewEvacuation } from './preview-evacuation.ts';

export const evacuate_id = 'OP_NODE_EVACUATE';

const parse = parser({
  ...node_ref,
  mode: oneOf(...evacuation_modes),
  remote_node: nullable(name),
  remote_node_uuid: nullable(name),
  iallocator: { ...nullable(built_in_allocator), unused: true },
  early_release: optional(flag, false),
  // Ignored, because placement exceeds soft limits by itself when it has to.
  ignore_soft_errors: { ...nullable(flag), unused: true },
  allow_restart: optional(flag, false),
  skein_drain: optional(flag, false),
  skein_moves: given_moves,
  skein_local_disks: nullable(oneOf(...local_actions)),
});

interface EvacuateParams {
  readonly node: string;
  readonly mode: EvacuationMode;
  readonly to: string | null;
  /** Instances that run and cannot be migrated may be stopped and started elsewhere. */
  readonly allow_restart: boolean;
  /**
   * If true, the node is marked as drained, and the instances that leave it return when it is undrained
   * (node-undrain.ts).
   */
  readonly drain: boolean;
  readonly early_release: boolean;
  readonly moves?: readonly GivenMove[];
  readonly local_disks?: LocalAction;
}

interface Plan {
  readonly node: { readonly name: string; readonly uuid: string };
  readonly moves: readonly EvacuationMove[];
  /** The secondary replicas to move. Undefined in plans that an older version recorded. */
  readonly copies?: readonly CopyMove[];
  readonly local?: readonly LocalStep[];
}

export const nodeEvacuate: Opcode<EvacuateParams> = {
  id: evacuate_id,
  version: 2,
  rights: { kind: 'node', verb: 'move', params: ['mode', 'remote_node', 'early_release'] },
  waits_for_jobs: true,
  parse(input) {
    const {
      node_name,
      node_uuid,
      remote_node,
      remote_node_uuid,
      mode,
      allow_restart,
      early_release,
      skein_drain,
      skein_moves,
      skein_local_disks,
    } = parse(input);
    if (skein_local_disks !== null && !skein_drain) throw wrongInput('skein_local_disks needs skein_drain');
    return {
      node: refOf('node_name', node_name, node_uuid),
      mode,
      to: remote_node_uuid ?? remote_node,
      allow_restart,
      early_release,
      drain: skein_drain,
      ...(skein_moves && { moves: skein_moves }),
      ...(skein_local_disks && { local_disks: skein_local_disks }),
    };
  },
  summary: (given) => summary(evacuate_id, given.node),
  locks: (given, state) => [
    // A second evacuation of the same node waits for the first, and then moves what is left.
    { name: `evacuation/${findNode(state, given.node)?.uuid ?? given.node}`, exclusive: true },
  ],
  async run(ctx: RunContext, given) {
    const {
      node,
      moves,
      copies = [],
      local = [],
    } = await ctx.learn(plan_step, async (): Promise<Plan> => {
      const plan = await planEvacuation(ctx.state, ctx.ports.placement.report, given);
      const refusal = evacuationRefusal(plan, given.allow_restart);
      if (refusal !== null) throw refusal;
      return {
        node: plan.node,
        moves: plan.moves,
        copies: plan.copies,
        ...(plan.local && { local: plan.local }),
      };
    });
    ctx.intend((preview) => previewEvacuation(preview, { node, moves, copies, local }, given));
    // Completed moves are not rolled back.
    ctx.pointOfNoReturn();
    if (given.drain) await setDrained(ctx, node, true);
    if (local.length === 0 || moves.length > 0)
      await ctx.log(beginning(node.name, given.mode, moves.length, copies.length));
    const jobs: (readonly [boolean, number])[] = [];
    const isEnough = () => goesDown(ctx.state, node);
    for (const [at, move] of moves.entries()) {
      const { instance, to } = move;
      const what = `instance ${instance.name} from ${node.name} to ${to.name}`;
      const so_far = `moved ${jobs.length} of ${counted(moves.length, 'instance')}`;
      const found = await ctx.learn(`move-${at}`, () => whatIsToDo(ctx, node, move));
      if (found === 'gives-way') throw new OpError('OpExecError', gaveWay(node.name, so_far), 'wrong_state');
      if (found === 'canceled') {
        await ctx.log(`canceled: ${so_far}; they stay on their new nodes`, 'warning');
        throw new OpCanceled();
      }
      if (found === 'gone') {
        await ctx.log(`instance ${instance.name} is no longer on node ${node.name}`);
        continue;
      }
      if (found === 'restarts' && !given.allow_restart) {
        const { message } = restartRefusal([instance.name]);
        throw new OpError(
          'OpExecError',
          `an instance was started during the evacuation: ${message}; ${so_far}`,
          'wrong_state',
        );
      }
      ctx.progress({ text: what, done: at, total: moves.length, unit: '', eta_s: null });
      await ctx.log(`${at + 1} of ${moves.length}: moving ${what} (${move_descriptions[found]})`);
      if (move.warning !== null) await ctx.log(move.warning, 'warning');
      // This node is recorded as the instance's home, to which an undrain moves it back. That happens before
      // the instance leaves, so that the undrain is sure to find it.
      if (given.drain)
        await ctx.commitNow(`home-${at}`, () =>
          rememberHome(ctx.state, instance.uuid, node.uuid, ctx.wall()),
        );
      const { job, problem } = await (given.to === null ? runPlannedMove : runChild)(
        ctx,
        `move-${at}`,
        moveOp(instance, to, found, given.allow_restart),
        `evacuation ${ctx.job} of node ${node.name}`,
        isEnough,
      );
      if (problem !== null)
        throw new OpError('OpExecError', `job ${job} failed to move ${what}: ${problem}; ${so_far}`);
      jobs.push([true, job]);
    }
    for (const job of await drainLocal(ctx, { ...given, node }, local)) jobs.push([true, job]);
    for (const [at, copy] of copies.entries()) {
      const job = await replaceCopy(ctx, node, copy, at, copies.length, given.early_release);
      if (job !== null) jobs.push([true, job]);
    }
    const left = await ctx.learn('left', () =>
      ownedBy(ctx, node.uuid).filter((own) => !local.some(({ instance }) => instance.name === own)),
    );
    if (given.mode !== 'secondary-only' && left.length > 0)
      await ctx.log(
        `these instances arrived on node ${node.name} during the evacuation: ${left.join(', ')}`,
        'warning',
      );
    return { jobs, moved: jobs.length };
  },
};

const move_descriptions: { readonly [how in HowItMoves]: string } = {
  migrates: 'live migration',
  restarts: 'stop and restart',
  'stays-down': 'it stays stopped',
};

function beginning(node: string, mode: EvacuationMode, moves: number, copies: number): string {
  if (moves + copies === 0) {
    const none = { all: 'no instances and no secondary replicas', 'primary-only': 'no instances' } as const;
    return `node ${node} has ${mode === 'secondary-only' ? 'no secondary replicas' : none[mode]}`;
  }
  const leave = [
    ...(mode === 'secondary-only' ? [] : [counted(moves, 'instance')]),
    ...(mode === 'primary-only' ? [] : [counted(copies, 'secondary replica')]),
  ];
  return `moving ${leave.join(' and ')} off node ${node}`;
}

/**
 * Moves one secondary replica and waits until it is in sync. Replicas move one at a time, because the
 * instance has only one valid replica in the meantime. Resolves to the ID of the job, or to null if there was
 * nothing to do.
 */
async function replaceCopy(
  ctx: RunContext,
  node: Plan['node'],
  { instance, to, warning }: CopyMove,
  at: number,
  total: number,
  early_release: boolean,
): Promise<number | null> {
  const so_far = `moved ${at} of ${counted(total, 'secondary replica')}`;
  const found = await ctx.learn(`copy-${at}`, () => {
    if (cancelWanted(ctx)) return 'canceled';
    if (goesDown(ctx.state, node)) return 'gives-way';
    const disks = ctx.state.get('instances', instance.uuid)?.disks ?? [];
    const copies = ctx.state.get('disks', disks[0] ?? '')?.mirror?.nodes ?? [];
    const owner = ctx.state.get('instances', instance.uuid)?.owner.node;
    return copies.includes(node.uuid) && owner !== node.uuid ? 'there' : 'gone';
  });
  if (found === 'canceled') {
    await ctx.log(`canceled: ${so_far}`, 'warning');
    throw new OpCanceled();
  }
  if (found === 'gives-way') throw new OpError('OpExecError', gaveWay(node.name, so_far), 'wrong_state');
  if (found === 'gone') {
    await ctx.log(`instance ${instance.name} no longer has a secondary replica on node ${node.name}`);
    return null;
  }
  const what = `the secondary replica of instance ${instance.name} from node ${node.name} to node ${to.name}`;
  ctx.progress({ text: what, done: at, total, unit: '', eta_s: null });
  await ctx.log(`${at + 1} of ${total}: moving ${what}`);
  if (warning !== null) await ctx.log(warning, 'warning');
  const { job, problem } = await runChild(
    ctx,
    `copy-${at}`,
    secondaryOp(instance, to, early_release),
    `evacuation ${ctx.job} of node ${node.name}`,
  );
  if (problem !== null)
    throw new OpError('OpExecError', `job ${job} failed to move ${what}: ${problem}; ${so_far}`);
  const behind = await awaitSecondCopy(ctx, `copy-${at}`, instance.uuid, () => goesDown(ctx.state, node));
  // The evacuation stops here, so that no second instance is left with only one valid replica.
  if (behind?.late)
    throw new OpError(
      'OpExecError',
      `instance ${instance.name}: ${behind.text}; ${so_far}`,
      '',
      because('replica-out-of-sync'),
    );
  if (behind !== null) await ctx.log(`instance ${instance.name}: ${behind.text}`, 'warning');
  return job;
}

/**
 * Decides from the current state what to do with an instance, because the plan may be hours old when its turn
 * comes.
 */
function whatIsToDo(
  ctx: RunContext,
  node: Plan['node'],
  { instance: { uuid } }: EvacuationMove,
): 'canceled' | 'gives-way' | 'gone' | HowItMoves {
  if (cancelWanted(ctx)) return 'canceled';
  if (goesDown(ctx.state, node)) return 'gives-way';
  const instance = ctx.state.get('instances', uuid);
  if (instance?.owner.node !== node.uuid) return 'gone';
  return howItMoves(clusterOf(ctx.state), instance);
}

function ownedBy({ state }: RunContext, node: string): readonly string[] {
  return state
    .find('instances', `owner ${node}`)
    .flatMap(({ name: own, forthcoming }) => (forthcoming ? [] : [own]));
}
