/**
 * Changes parameters of a node group. Parameter sets are merged, and the value `default` resets one setting.
 */

import type { Command } from '../../../config/commands.ts';
import type { NodeGroup, Params } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { groupHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { name, nullable, oneOf, params, paramsByName, parser, wrongInput } from '../../params.ts';
import { admitChange, namesBallooning } from '../../planning/admit-change.ts';
import { newViolators, violators } from '../../planning/policy-check.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { checkGroupDevices } from '../common/device-check.ts';
import { changedGroupIPolicy, type IPolicyChange, ipolicyChange } from '../common/ipolicy-change.ts';
import { cluster_shared, clusterOf, findGroup, groupLock, needGroup } from '../common/lookup.ts';
import {
  changedParams,
  checkDiskParamSets,
  checkNdParams,
  mergeByName,
  mergeParams,
  ownDiskParamSets,
  type ParamSets,
} from '../common/param-check.ts';
import { changedState, type StateChange, state_params } from '../common/static-state.ts';
import { needLevelForDefaults } from '../disk/own-params.ts';
import { changedSwitches, checkSwitches, createSwitches } from '../node/switch-change.ts';

const parse = parser({
  group_name: name,
  alloc_policy: nullable(oneOf('preferred', 'last_resort', 'unallocable')),
  ipolicy: nullable(ipolicyChange),
  ndparams: nullable(params),
  diskparams: nullable(paramsByName),
  ...state_params,
});

interface GroupParams extends StateChange {
  readonly group: string;
  readonly alloc_policy: NodeGroup['alloc_policy'] | null;
  readonly ipolicy: IPolicyChange | null;
  readonly ndparams: Params | null;
  readonly diskparams: ParamSets | null;
}

type Changes = Extract<Command, { type: 'group-set' }>['changes'];

export const groupSetParams: Opcode<GroupParams> = {
  id: 'OP_GROUP_SET_PARAMS',
  version: 1,
  hooks: groupHooks('group-modify', { env: paramEnv({ NEW_ALLOC_POLICY: 'alloc_policy' }) }),
  rights: { kind: 'group', verb: 'modify', params: ['alloc_policy', 'ipolicy'] },
  parse(input) {
    const { group_name, alloc_policy, ipolicy, ndparams, diskparams, hv_state, disk_state } = parse(input);
    if ([alloc_policy, ipolicy, ndparams, diskparams, hv_state, disk_state].every((given) => given === null))
      throw wrongInput(
        'OP_GROUP_SET_PARAMS: nothing to change: expected at least one of alloc_policy, ipolicy, ndparams, diskparams, hv_state, disk_state',
      );
    return {
      group: group_name,
      hv_state,
      disk_state,
      alloc_policy,
      ipolicy,
      ndparams: ndparams && checkNdParams(ndparams),
      diskparams: diskparams && checkDiskParamSets(diskparams),
    };
  },
  summary: (given) => summary('OP_GROUP_SET_PARAMS', given.group),
  locks: (given, state) => [
    cluster_shared,
    groupLock(findGroup(state, given.group)?.uuid ?? given.group, true),
  ],
  async run(ctx: RunContext, asked) {
    const diskparams = asked.diskparams && ownDiskParamSets(asked.diskparams, clusterOf(ctx.state));
    const given = { ...asked, diskparams };
    const plan = await ctx.learn('plan', async () => {
      const group = needGroup(ctx.state, given.group);
      const changes = changesOf(group, given);
      const cluster = clusterOf(ctx.state);
      needLevelForDefaults(cluster, given.diskparams);
      if (given.diskparams) checkGroupDevices(ctx.state, { ...group, ...changes });
      if (namesBallooning(given.ndparams)) await admitChange(ctx, 'groups', { ...group, ...changes });
      const after = violators(ctx.state, cluster, (uuid) =>
        uuid === group.uuid ? { ...group, ...changes } : ctx.state.get('groups', uuid),
      );
      const switches = changedSwitches(ctx.state, { group: ({ uuid }) => uuid === group.uuid && changes });
      const warning = newViolators(violators(ctx.state, cluster), after);
      return { uuid: group.uuid, changes, warning, ...(switches.length > 0 && { switches }) };
    });
    await checkSwitches(ctx, plan.switches);
    await ctx.commit('set', [
      { type: 'group-set', time: ctx.wall(), uuid: plan.uuid, changes: plan.changes },
    ]);
    await createSwitches(ctx, plan.switches);
    if (plan.warning !== null) await ctx.log(plan.warning, 'warning');
    return [
      ...(given.alloc_policy === null ? [] : [['alloc_policy', given.alloc_policy] as const]),
      ...Object.entries(given.ipolicy ?? {}).map(([key, value]) => [`ipolicy/${key}`, value] as const),
      ...changedParams('ndparams', given.ndparams ?? {}),
      ...Object.entries(given.diskparams ?? {}).flatMap(([template, set]) =>
        changedParams(`diskparams/${template}`, set),
      ),
    ];
  },
};

function changesOf(group: NodeGroup, given: GroupParams): Changes {
  return {
    ...changedState(group, given),
    ...(given.alloc_policy === null ? {} : { alloc_policy: given.alloc_policy }),
    ...(given.ipolicy === null ? {} : { ipolicy: changedGroupIPolicy(group.ipolicy ?? {}, given.ipolicy) }),
    ...(given.ndparams === null ? {} : { ndparams: mergeParams(group.ndparams, given.ndparams) }),
    ...(given.diskparams === null ? {} : { diskparams: mergeByName(group.diskparams, given.diskparams) }),
  };
}
