/**
 * Changes a node's roles and parameters. `offline`, `drained` and `master_candidate` exclude each other; setting one
 * clears the others, as Ganeti does.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { givenUpWith } from '../../../config/ha/recreate.ts';
import type { Node, Params } from '../../../config/model.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import { checkIp } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { nodeHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, name, nullable, optional, params, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  cluster_shared,
  clusterOf,
  findNode,
  groupOfNode,
  isLost,
  needNode,
  node_ref,
  nodeLock,
  refOf,
} from '../common/lookup.ts';
import { changedParams, checkNdParams, mergeParams } from '../common/param-check.ts';
import { changedState, type StateChange, state_params } from '../common/static-state.ts';
import { changedSwitches, checkSwitches, createSwitches } from './switch-change.ts';

const parse = parser({
  ...node_ref,
  force: optional(flag, false),
  ...state_params,
  master_candidate: nullable(flag),
  offline: nullable(flag),
  drained: nullable(flag),
  auto_promote: optional(flag, false),
  master_capable: nullable(flag),
  vm_capable: nullable(flag),
  secondary_ip: nullable(name),
  ndparams: nullable(params),
  powered: nullable(flag),
});

const flags = ['master_candidate', 'offline', 'drained', 'master_capable', 'vm_capable'] as const;

interface NodeParams extends StateChange, Record<(typeof flags)[number], boolean | null> {
  readonly node: string;
  readonly force: boolean;
  readonly auto_promote: boolean;
  readonly secondary_ip: string | null;
  readonly ndparams: Params | null;
  readonly powered: boolean | null;
}
type Changes = Extract<Command, { type: 'node-set' }>['changes'];

export const nodeSetParams: Opcode<NodeParams> = {
  id: 'OP_NODE_SET_PARAMS',
  version: 1,
  hooks: nodeHooks('node-modify', {
    env: paramEnv({
      MASTER_CANDIDATE: 'master_candidate',
      OFFLINE: 'offline',
      DRAINED: 'drained',
      MASTER_CAPABLE: 'master_capable',
      VM_CAPABLE: 'vm_capable',
    }),
  }),
  rights: {
    kind: 'node',
    verb: 'modify',
    params: ['drained', 'offline', 'master_candidate', 'auto_promote'],
  },
  parse(input) {
    const { node_name, node_uuid, ...rest } = parse(input);
    const given: NodeParams = {
      ...rest,
      node: refOf('node_name', node_name, node_uuid),
      ndparams: rest.ndparams && checkNdParams(rest.ndparams),
    };
    const roles = (['offline', 'drained', 'master_candidate'] as const).filter(
      (role) => given[role] === true,
    );
    if (roles.length > 1) throw wrongInput(`${roles.join(' and ')} cannot be set together`);
    const wrong = given.secondary_ip === null ? null : checkIp(given.secondary_ip);
    if (wrong !== null) throw wrongInput(`secondary_ip: ${wrong}`);
    if (
      flags.every((each) => given[each] === null) &&
      given.secondary_ip === null &&
      given.ndparams === null &&
      given.hv_state === null &&
      given.disk_state === null &&
      given.powered === null
    ) {
      throw wrongInput('nothing to change: give at least one setting');
    }
    return given;
  },
  summary: (given) => summary('OP_NODE_SET_PARAMS', given.node),
  locks: (given, state) => {
    const node = findNode(state, given.node);
    // Promoting clears `offline` and `drained`: no other job may be setting them meanwhile.
    const heir = node && heirOf(state, node, given);
    return [
      cluster_shared,
      nodeLock(node?.uuid ?? given.node, true),
      ...(heir ? [nodeLock(heir.uuid, true)] : []),
    ];
  },
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', () => {
      const node = needNode(ctx.state, given.node);
      checkInstances(ctx, node, given);
      checkPower(ctx, node, given);
      const changes = changesOf(node, given);
      const switches = changedSwitches(ctx.state, { node: ({ uuid }) => uuid === node.uuid && changes });
      return {
        uuid: node.uuid,
        name: node.name,
        changes,
        ...(switches.length > 0 && { switches }),
        heir: heirOf(ctx.state, node, given),
      };
    });
    const set = (uuid: string, changes: Changes): Command => ({
      type: 'node-set',
      time: ctx.wall(),
      uuid,
      changes,
    });
    const promotion = plan.heir ? [set(plan.heir.uuid, { master_candidate: true })] : [];
    await checkSwitches(ctx, plan.switches);
    await ctx.commit('set', [...promotion, set(plan.uuid, plan.changes)]);
    await createSwitches(ctx, plan.switches);
    if (plan.heir) await ctx.log(`node ${plan.heir.name} was promoted to master candidate in its place`);
    return [
      ...flags.filter((each) => given[each] !== null).map((each) => [each, given[each]] as const),
      ...(given.secondary_ip === null ? [] : [['secondary_ip', given.secondary_ip] as const]),
      ...(given.powered === null ? [] : [['powered', given.powered] as const]),
      ...changedParams('nd', given.ndparams ?? {}),
    ];
  },
};

/** Whom `auto_promote` makes a candidate when the last one ceases to be. */
function heirOf(state: StateView, node: Node, given: NodeParams): Pick<Node, 'uuid' | 'name'> | null {
  const demoted =
    given.offline || given.drained || given.master_candidate === false || given.master_capable === false;
  if (!given.auto_promote || !demoted) return null;
  const others = state.list('nodes').filter(({ uuid }) => uuid !== node.uuid);
  if (others.some((other) => other.master_candidate)) return null;
  const heir = others.find(
    (other) => other.master_capable && !other.offline && !other.drained && !isLost(other),
  );
  return heir ? { uuid: heir.uuid, name: heir.name } : null;
}

function checkInstances(ctx: RunContext, node: Node, given: NodeParams): void {
  const owned = ctx.state.find('instances', `owner ${node.uuid}`);
  const refuse = (what: string, names: readonly string[], advice: string): never => {
    const shown = names.length > 5 ? `${names.slice(0, 5).join(', ')}, ...` : names.join(', ');
    throw new OpError('OpPrereqError', `node ${node.name} ${what} (${shown}); ${advice}`, 'wrong_state');
  };
  if (given.vm_capable === false && owned.length > 0) {
    refuse(
      'still has instances',
      owned.map((each) => each.name),
      'move or remove them before turning off vm_capable',
    );
  }
  const up = owned.filter((instance) => instance.admin_state === 'up').map((each) => each.name);
  if (given.offline === true && !given.force && node.word?.boot === node.boot) {
    const lost = givenUpWith(clusterOf(ctx.state), ctx.state, node.uuid, ctx.wall());
    if (lost.length > 0)
      refuse(
        'holds the only data of instances that would be re-created with empty disks',
        lost.map(({ name }) => name),
        'it was manually confirmed as powered off, and the autorepair policy is reinstall. To give up their data, use --force',
      );
  }
  if (given.offline === true && up.length > 0 && !given.force) {
    refuse(
      'has instances that should be running',
      up,
      'marking it offline does not stop or move them. Fail them over first (skein instance failover NAME), or use --force',
    );
  }
}

/** Ganeti's rules: there is a record of power only where it can be switched, and who is off is not brought back. */
function checkPower(ctx: RunContext, node: Node, given: NodeParams): void {
  const group = groupOfNode(ctx.state, node.uuid);
  const filled = group === null ? {} : fillNdParams(clusterOf(ctx.state), group, node);
  const refuse = (what: string): never => {
    throw new OpError('OpPrereqError', `node ${node.name} ${what}`, 'wrong_state');
  };
  if (given.powered !== null && oobProgram(filled) === '')
    refuse('has no out-of-band script (oob_program), so its power state is not tracked');
  if (given.offline === false && (given.powered ?? node.powered) === false)
    refuse(`is recorded as powered off; run skein node power on ${node.name}, or add --node-powered yes`);
}

function changesOf(node: Node, given: NodeParams): Changes {
  return {
    ...changedState(node, given),
    ...Object.fromEntries(flags.filter((each) => given[each] !== null).map((each) => [each, given[each]])),
    ...(given.secondary_ip === null ? {} : { secondary_ip: given.secondary_ip }),
    ...(given.powered === null ? {} : { powered: given.powered }),
    ...(given.ndparams === null ? {} : { ndparams: mergeParams(node.ndparams, given.ndparams) }),
  };
}
