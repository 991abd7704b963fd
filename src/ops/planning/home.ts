/**
 * Records the `home` node of instances that were moved away because that node was drained, and submits the
 * job that drains or undrains a node. All operations that empty a node and refill it use these functions.
 */
import type { StateView } from '../../config/api.ts';
import type { JobCommand } from '../../config/copies/permitted.ts';
import type { Named } from '../../placement/maintenance/maintenance-plan.ts';
import { runChild } from '../engine/child-jobs.ts';
import type { RunContext } from '../engine/op-context.ts';
import { OpError } from '../types.ts';

/**
 * Returns the commands that record an instance's home node. Returns none if the instance no longer exists, or
 * if its home is another drained node, to which it should still return.
 */
export function rememberHome(
  state: StateView,
  uuid: string,
  home: string,
  time: number,
): readonly JobCommand[] {
  const instance = state.get('instances', uuid);
  if (instance === undefined || instance.home === home) return [];
  const other = instance.home === undefined ? undefined : state.get('nodes', instance.home);
  return other?.drained ? [] : [{ type: 'instance-set', time, uuid, if_epoch: null, changes: { home } }];
}

/**
 * Returns the commands that clear the home node of these instances, so that they stay where they are.
 * Instances that no longer exist are skipped.
 */
export function forgetHome(state: StateView, uuids: readonly string[], time: number): readonly JobCommand[] {
  return uuids
    .filter((uuid) => state.get('instances', uuid)?.home !== undefined)
    .map((uuid) => ({ type: 'instance-set', time, uuid, if_epoch: null, changes: { home: null } }));
}

/**
 * Drains or undrains a node with a child job, unless the node is already in that state.
 * @throws OpError if the child job fails.
 */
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
