/** Creates an empty node group, optionally with its own parameters and instance policy. */

import type { NodeGroup, Params } from '../../../config/model.ts';
import { checkNewName } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { groupHooks } from '../../hooks/declare-hooks.ts';
import { name, nullable, oneOf, params, paramsByName, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { changedGroupIPolicy, type IPolicyChange, ipolicyChange } from '../common/ipolicy-change.ts';
import { cluster_shared, clusterOf, findNetwork, groupLock } from '../common/lookup.ts';
import {
  checkDiskParamSets,
  checkNdParams,
  mergeByName,
  mergeParams,
  ownDiskParamSets,
} from '../common/param-check.ts';
import { changedState, type StateChange, state_params } from '../common/static-state.ts';
import { needLevelForDefaults } from '../disk/own-params.ts';
import { connection } from '../instance/communication.ts';

const parse = parser({
  group_name: name,
  alloc_policy: nullable(oneOf('preferred', 'last_resort', 'unallocable')),
  ipolicy: nullable(ipolicyChange),
  ndparams: nullable(params),
  diskparams: nullable(paramsByName),
  ...state_params,
});

interface NewGroup extends StateChange {
  readonly group_name: string;
  readonly alloc_policy: NodeGroup['alloc_policy'] | null;
  readonly ipolicy: IPolicyChange | null;
  readonly ndparams: Params | null;
  readonly diskparams: NodeGroup['diskparams'] | null;
}

export const groupAdd: Opcode<NewGroup> = {
  id: 'OP_GROUP_ADD',
  version: 1,
  hooks: groupHooks('group-add'),
  rights: { kind: 'group', verb: 'create', params: ['alloc_policy', 'ipolicy'] },
  parse(input) {
    const given = parse(input);
    const wrong = checkNewName(given.group_name);
    if (wrong !== null) throw wrongInput(`OP_GROUP_ADD: ${wrong}`, invalidParameter('group_name'));
    return {
      ...given,
      ndparams: given.ndparams && checkNdParams(given.ndparams),
      diskparams: given.diskparams && checkDiskParamSets(given.diskparams),
    };
  },
  summary: (given) => summary('OP_GROUP_ADD', given.group_name),
  locks: (given) => [cluster_shared, groupLock(given.group_name, true)],
  async run(ctx: RunContext, given) {
    const { network, ...group } = await ctx.learn('group', () => {
      needLevelForDefaults(clusterOf(ctx.state), given.diskparams);
      return {
        uuid: ctx.draw.uuid(),
        tags: [],
        network:
          findNetwork(ctx.state, clusterOf(ctx.state).instance_communication_network ?? '')?.uuid ?? null,
        name: given.group_name,
        alloc_policy: given.alloc_policy ?? 'preferred',
        ndparams: mergeParams({}, given.ndparams ?? {}),
        diskparams: mergeByName({}, ownDiskParamSets(given.diskparams ?? {}, clusterOf(ctx.state))),
        ...changedState({}, given),
        ...(given.ipolicy === null ? {} : { ipolicy: changedGroupIPolicy({}, given.ipolicy) }),
      };
    });
    await ctx.commit('add', [
      { type: 'group-add', time: ctx.wall(), group },
      ...(network ? [connection(ctx.wall(), network, group.uuid)] : []),
    ]);
    return null;
  },
};
