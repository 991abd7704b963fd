/** Removes a node group. The group must have no nodes, and must not be the last group. */

import type { RunContext } from '../../engine/op-context.ts';
import { groupHooks } from '../../hooks/declare-hooks.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, findGroup, groupLock, needGroup } from '../common/lookup.ts';

const parse = parser({ group_name: name });

export const groupRemove: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_GROUP_REMOVE',
  version: 1,
  hooks: groupHooks('group-remove'),
  rights: { kind: 'group', verb: 'remove' },
  parse,
  summary: (given) => summary('OP_GROUP_REMOVE', given.group_name),
  locks: (given, state) => [
    cluster_shared,
    groupLock(findGroup(state, given.group_name)?.uuid ?? given.group_name, true),
  ],
  async run(ctx: RunContext, given) {
    const uuid = await ctx.learn('group', () => needGroup(ctx.state, given.group_name).uuid);
    await ctx.commit('remove', [{ type: 'group-remove', time: ctx.wall(), uuid }]);
    return null;
  },
};
