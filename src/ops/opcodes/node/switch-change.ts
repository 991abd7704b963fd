/**
 * Checks and creates Open vSwitch bridges on the nodes when a job changes the node parameters that configure
 * them. No step is recorded if no node's bridge changes.
 */

import { isDeepStrictEqual } from 'node:util';
import type { StateView } from '../../../config/api.ts';
import type { Cluster, Node, NodeGroup } from '../../../config/model.ts';
import { type NodeSwitch, switchOf, switchOfNode } from '../../../config/nodes/node-switch.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, isLost, needGroup } from '../common/lookup.ts';

export interface SwitchChange {
  readonly node: string;
  readonly node_name: string;
  readonly wanted: NodeSwitch;
}

/**
 * The changes that a job is about to make to the cluster, the groups or the nodes, from which the node
 * parameters are inherited.
 */
interface After {
  readonly cluster?: Partial<Pick<Cluster, 'ndparams'>>;
  group?(group: NodeGroup): Partial<Pick<NodeGroup, 'ndparams'>> | false;
  node?(node: Node): Partial<Pick<Node, 'ndparams' | 'group'>> | false;
}

const max_named = 5;

/**
 * Returns the nodes whose bridge changes. Call it inside `ctx.learn`. Nodes that are offline or down are left
 * out, because they apply the change when they return.
 */
export function changedSwitches(state: StateView, after: After): readonly SwitchChange[] {
  const cluster = { ...clusterOf(state), ...after.cluster };
  return state.list('nodes').flatMap((before) => {
    const node = { ...before, ...after.node?.(before) };
    const group = needGroup(state, node.group);
    const wanted = switchOf(cluster, { ...group, ...after.group?.(group) }, node);
    if (wanted === null || node.offline || isLost(node)) return [];
    if (isDeepStrictEqual(wanted, switchOfNode(state, node.uuid))) return [];
    return [{ node: node.uuid, node_name: node.name, wanted }];
  });
}

async function problemsOf(
  changes: readonly SwitchChange[],
  ask: (change: SwitchChange) => Promise<{ readonly problem: string | null }>,
): Promise<string> {
  const answers = await Promise.all(
    changes.map(async (change) => {
      const { problem } = await ask(change).catch((error: unknown) => {
        if (error instanceof OpError) return { problem: error.message };
        throw error;
      });
      return problem === null ? [] : [`node ${change.node_name}: ${problem}`];
    }),
  );
  const problems = answers.flat();
  const more = problems.length > max_named ? [`and ${problems.length - max_named} more`] : [];
  return [...problems.slice(0, max_named), ...more].join('; ');
}

/**
 * Has the nodes check their new bridges. Call it before the change is committed.
 * @throws OpError `wrong_input` if a node refuses its bridge.
 */
export async function checkSwitches(ctx: RunContext, changes: readonly SwitchChange[] = []): Promise<void> {
  const problems = await problemsOf(changes, ({ node, node_name, wanted }) =>
    ctx.step(`check-switch-${node_name}`, node, 'switch.check', { wanted }),
  );
  if (problems !== '') throw wrongInput(problems);
}

/**
 * Has the nodes create their new bridges. Call it after the change is committed. A node that fails here keeps
 * trying by itself.
 */
export async function createSwitches(ctx: RunContext, changes: readonly SwitchChange[] = []): Promise<void> {
  const problems = await problemsOf(changes, async ({ node, node_name }) => {
    await ctx.step(`create-switch-${node_name}`, node, 'switch.create', {});
    return { problem: null };
  });
  if (problems !== '') await ctx.log(`the switch is not set up yet: ${problems}`, 'warning');
}
