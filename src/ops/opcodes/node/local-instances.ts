/**
 * Moves, stops or skips instances with local disks or devices when their node is drained, and restarts the
 * stopped ones when it is undrained.
 */
import { isLocal } from '../../../config/disk-templates.ts';
import type { OpInput } from '../../../config/model.ts';
import type { Named } from '../../../placement/maintenance/maintenance-plan.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { type LocalStep, restartRefusal, usesItsNode } from '../../planning/evacuation.ts';
import { goesDown } from '../../planning/going-down.ts';
import { rememberHome } from '../../planning/home.ts';
import { anyMoveOp, howItMoves } from '../../planning/move-op.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needGroup, needNode } from '../common/lookup.ts';
import { chooseNodes } from '../move/instance-change-group.ts';

/**
 * The tag of instances that a drain has stopped. It lets an administrator see them, and keep one stopped by
 * removing the tag.
 */
export const stopped_tag = 'skein:stopped-by-drain';

const tagOp = (OP_ID: string, { name }: Named): OpInput => ({
  OP_ID,
  kind: 'instance',
  name,
  tags: [stopped_tag],
});
const powerOp = (OP_ID: string, { name, uuid }: Named): OpInput => ({
  OP_ID,
  instance_name: name,
  instance_uuid: uuid,
});

export interface Drain {
  readonly node: Named;
  /** The name or UUID of the target for all instances, or null if placement chooses. */
  readonly to: string | null;
  readonly allow_restart: boolean;
}

/** Returns the opcodes for one instance, based on the current state. Call it inside `ctx.learn`. */
export async function opsFor(
  ctx: RunContext,
  drain: Drain,
  { instance: { uuid }, action }: LocalStep,
): Promise<readonly OpInput[]> {
  const { state } = ctx;
  const instance = state.get('instances', uuid);
  if (instance?.owner.node !== drain.node.uuid || !usesItsNode(instance) || action === 'skip') return [];
  const how = howItMoves(clusterOf(state), instance);
  if (action === 'stop')
    return how === 'stays-down'
      ? []
      : [tagOp('OP_TAGS_SET', instance), powerOp('OP_INSTANCE_SHUTDOWN', instance)];
  if (how === 'restarts' && !drain.allow_restart) throw restartRefusal([instance.name]);
  const group = needGroup(state, needNode(state, drain.node.uuid).group);
  const [target] =
    drain.to === null ? await chooseNodes(ctx, instance, [group], 1) : [needNode(state, drain.to)];
  return [anyMoveOp(how, instance, target, drain.allow_restart)];
}

/**
 * Handles the instances with local disks, and resolves to the IDs of the move jobs. The node must already be
 * drained, so that placement does not choose it.
 */
export async function drainLocal(
  ctx: RunContext,
  drain: Drain,
  steps: readonly LocalStep[],
): Promise<readonly number[]> {
  const { node } = drain;
  const moves: number[] = [];
  for (const [at, step] of steps.entries()) {
    const { instance, action } = step;
    const ops = await ctx.learn(`local-${at}`, () => (cancelWanted(ctx) ? null : opsFor(ctx, drain, step)));
    if (ops === null) throw new OpCanceled();
    const found = ctx.state.get('instances', instance.uuid);
    const has = found && !isLocal(found.disk_template) ? 'has a device of its host' : 'has local disks';
    if (action === 'skip')
      await ctx.log(`instance ${instance.name} ${has} and stays on node ${node.name}`, 'warning');
    if (ops.length === 0) continue;
    await ctx.log(`${action === 'stop' ? 'stopping' : 'moving'} instance ${instance.name}, which ${has}`);
    if (action === 'move')
      await ctx.commitNow(`local-home-${at}`, () =>
        rememberHome(ctx.state, instance.uuid, node.uuid, ctx.wall()),
      );
    const why = `evacuation ${ctx.job} of node ${node.name}`;
    const { job, problem } = await runChild(ctx, `local-${at}`, ops, why, () => goesDown(ctx.state, node));
    if (problem !== null)
      throw new OpError(
        'OpExecError',
        `job ${job} failed to ${action} instance ${instance.name}: ${problem}`,
      );
    if (action === 'move') moves.push(job);
  }
  return moves;
}

/** Returns the instances on the node that a drain has stopped. Call it inside `ctx.learn`. */
export function stoppedByDrain({ state }: RunContext, node: string): readonly Named[] {
  return state
    .find('instances', `owner ${node}`)
    .flatMap(({ name, uuid, tags }) => (tags.includes(stopped_tag) ? [{ name, uuid }] : []));
}

/**
 * Starts the instances, and resolves to a message for each one that did not start. Such an instance keeps its
 * tag, so the next undrain tries again.
 */
export async function startAgain(
  ctx: RunContext,
  node: Named,
  instances: readonly Named[],
): Promise<readonly string[]> {
  const failed: string[] = [];
  for (const [at, instance] of instances.entries()) {
    await ctx.log(`starting instance ${instance.name}, which the drain stopped`);
    const ops = [powerOp('OP_INSTANCE_STARTUP', instance), tagOp('OP_TAGS_DEL', instance)];
    const { job, problem } = await runChild(
      ctx,
      `start-${at}`,
      ops,
      `undraining ${ctx.job} of node ${node.name}`,
    );
    if (problem !== null) failed.push(`${instance.name} (job ${job}: ${problem})`);
  }
  return failed;
}
