/**
 * Assigns nodes to a group. Instances stay on their nodes. Without `force`, the change is refused if the two
 * replicas of an instance would end up in different groups.
 */

import type { StateView } from '../../../config/api.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, listOf, name, nullable, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  cluster_shared,
  findGroup,
  findNode,
  groupLock,
  needGroup,
  needNode,
  nodeLock,
} from '../common/lookup.ts';
import { changedSwitches, checkSwitches, createSwitches } from '../node/switch-change.ts';

const parse = parser({
  group_name: name,
  force: optional(flag, false),
  nodes: listOf(name, 1_000),
  node_uuids: nullable(listOf(name, 1_000)),
});

interface AssignParams {
  readonly group: string;
  readonly force: boolean;
  readonly nodes: readonly string[];
}

export const groupAssignNodes: Opcode<AssignParams> = {
  id: 'OP_GROUP_ASSIGN_NODES',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const { group_name, force, nodes, node_uuids } = parse(input);
    const refs = node_uuids ?? nodes;
    if (refs.length === 0) throw wrongInput('OP_GROUP_ASSIGN_NODES: nodes is []: expected at least one');
    return { group: group_name, force, nodes: refs };
  },
  summary: (given) => summary('OP_GROUP_ASSIGN_NODES', given.group),
  locks(given, state) {
    const nodes = given.nodes.map((ref) => findNode(state, ref)?.uuid ?? ref);
    const left = nodes.flatMap((uuid) => state.get('nodes', uuid)?.group ?? []);
    return [
      cluster_shared,
      ...[findGroup(state, given.group)?.uuid ?? given.group, ...left].map((uuid) => groupLock(uuid, true)),
      ...nodes.map((uuid) => nodeLock(uuid, true)),
    ];
  },
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', () => {
      const group = needGroup(ctx.state, given.group).uuid;
      const nodes = given.nodes
        .map((ref) => needNode(ctx.state, ref))
        .filter((node) => node.group !== group)
        .map(({ uuid }) => uuid);
      const before = splitInstances(ctx.state, nodes, new Map());
      const after = splitInstances(ctx.state, nodes, new Map(nodes.map((uuid) => [uuid, group])));
      const split = after.filter((each) => !before.includes(each));
      if (split.length > 0 && !given.force)
        throw new OpError(
          'OpExecError',
          `the replicas of these instances would be in different groups: ${split.join(', ')}; use --force to continue anyway`,
          'wrong_state',
        );
      const switches = changedSwitches(ctx.state, { node: ({ uuid }) => nodes.includes(uuid) && { group } });
      return { group, nodes, split, ...(switches.length > 0 && { switches }) };
    });
    if (plan.nodes.length === 0) return null;
    await checkSwitches(ctx, plan.switches);
    await ctx.commit(
      'assign',
      plan.nodes.map((uuid) => ({
        type: 'node-set',
        time: ctx.wall(),
        uuid,
        changes: { group: plan.group },
      })),
    );
    await createSwitches(ctx, plan.switches);
    if (plan.split.length > 0)
      await ctx.log(
        `the replicas of these instances are now in different groups: ${plan.split.join(', ')}`,
        'warning',
      );
    return null;
  },
};

/**
 * Returns the names of the instances that have a replica on one of `nodes`, and whose replicas are in more
 * than one group.
 * @param moved The new group of each node that changes its group.
 */
function splitInstances(
  state: StateView,
  nodes: readonly string[],
  moved: ReadonlyMap<string, string>,
): readonly string[] {
  const split = new Set<string>();
  for (const { instance, mirror } of nodes.flatMap((uuid) => state.find('disks', `copy ${uuid}`))) {
    const groups = new Set(
      (mirror?.nodes ?? []).map((uuid) => moved.get(uuid) ?? state.get('nodes', uuid)?.group),
    );
    if (groups.size > 1) split.add(state.get('instances', instance)?.name ?? instance);
  }
  return [...split];
}
