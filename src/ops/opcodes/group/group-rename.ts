/** Gives a node group another name. */

import { checkNewName } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { groupHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { name, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, findGroup, groupLock, needGroup } from '../common/lookup.ts';

const parse = parser({ group_name: name, new_name: name });

export const groupRename: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_GROUP_RENAME',
  version: 1,
  hooks: groupHooks('group-rename', {
    pre: 'leader-and-nodes',
    post: 'leader-and-nodes',
    env: paramEnv({ OLD_NAME: 'group_name', NEW_NAME: 'new_name' }),
  }),
  rights: { kind: 'group', verb: 'modify', params: ['new_name'] },
  parse(input) {
    const given = parse(input);
    const wrong = checkNewName(given.new_name);
    if (wrong !== null) throw wrongInput(`OP_GROUP_RENAME: ${wrong}`, invalidParameter('new_name'));
    return given;
  },
  summary: (given) => summary('OP_GROUP_RENAME', given.group_name),
  locks: (given, state) => [
    cluster_shared,
    groupLock(findGroup(state, given.group_name)?.uuid ?? given.group_name, true),
  ],
  async run(ctx: RunContext, given) {
    const uuid = await ctx.learn('group', () => needGroup(ctx.state, given.group_name).uuid);
    await ctx.commit('rename', [
      { type: 'group-set', time: ctx.wall(), uuid, changes: { name: given.new_name } },
    ]);
    return given.new_name;
  },
};
