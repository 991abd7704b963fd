/**
 * Instances that are away from where they belong, because their node was drained: what is recorded of them,
 * and the job that drains a node or ends that. Shared by whatever empties a node and fills it again.
 */
import type { StateView } from '../../config/api.ts';
import type { Command } from '../../config/commands.ts';
import type { Named } from '../../placement/maintenance/maintenance-plan.ts';
import { runChild } from '../engine/child-jobs.ts';
import type { RunContext } from '../engine/op-context.ts';
import { OpError } from '../types.ts';

/**
 * None for an instance that is gone, or that is away from another drained node already: it goes back there.
 */
export function rememberHome(state: StateView, uuid: string, home: string, time: number): readonly Command[] {
  const instance = state.get('instances', uuid);
  if (instance === undefined || instance.home === home) return [];
  const other = instance.home === undefined ? undefined : state.get('nodes', instance.home);
  return other?.drained ? [] : [{ type: 'instance-set', time, uuid, if_epoch: null, changes: { home } }];
}

/** Instances of these uuids, as far as they are there, belong where they are. */
export function forgetHome(state: StateView, uuids: readonly string[], time: number): readonly Command[] {
  return uuids
    .filter((uuid) => state.get('instances', uuid)?.home !== undefined)
    .map((uuid) => ({ type: 'instance-set', time, uuid, if_epoch: null, changes: { home: null } }));
}

/** By a job of its own, unless it is so already. @throws OpError when that fails */
export async function setDrained(ctx: RunContext, node: Named, drained: boolean): Promise<void> {
  const is_so = await ctx.learn('is-drained', () => {
    const found = ctx.state.get('nodes', node.uuid);
    return found?.drained === drained && (drained || found.returns === undefined);
  });
  if (is_so) return;
  const op = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: node.name, node_uuid: node.uuid, drained };
  const { job, problem } = await runChild(ctx, 'drained', op, `job ${ctx.job}`);
  if (problem !== null)
    throw new OpError(
      'OpExecError',
      `job ${job} failed to ${drained ? 'drain' : 'undrain'} node ${node.name}: ${problem}`,
    );
}
