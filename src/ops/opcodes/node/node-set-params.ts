/**
 * Changes a node's roles and parameters. `offline`, `drained` and `master_candidate` exclude each other;
 * setting one clears the others, as Ganeti does.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { givenUpWith } from '../../../config/ha/recreate.ts';
import type { Node, Params } from '../../../config/model.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import { checkHostName, checkIp, normalizeName } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { nodeHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, name, nullable, optional, params, parser, wrongInput } from '../../params.ts';
import { admitChange, namesBallooning } from '../../planning/admit-change.ts';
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
import { checkAddress, checkRename, planAddress } from './node-identity.ts';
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
  primary_ip: nullable(name),
  secondary_ip: nullable(name),
  new_name: nullable(name),
  ndparams: nullable(params),
  powered: nullable(flag),
});

const flags = ['master_candidate', 'offline', 'drained', 'master_capable', 'vm_capable'] as const;

const identity_checks = [
  ['primary_ip', checkIp],
  ['secondary_ip', checkIp],
  ['new_name', checkHostName],
] as const;

interface NodeParams extends StateChange, Record<(typeof flags)[number], boolean | null> {
  readonly node: string;
  readonly force: boolean;
  readonly auto_promote: boolean;
  readonly primary_ip: string | null;
  readonly secondary_ip: string | null;
  readonly new_name: string | null;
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
      new_name: rest.new_name && normalizeName(rest.new_name),
      ndparams: rest.ndparams && checkNdParams(rest.ndparams),
    };
    const roles = (['offline', 'drained', 'master_candidate'] as const).filter(
      (role) => given[role] === true,
    );
    if (roles.length > 1) throw wrongInput(`${roles.join(' and ')} cannot be set together`);
    for (const [key, check] of identity_checks) {
      const wrong = given[key] === null ? null : check(given[key]);
      if (wrong !== null) throw wrongInput(`${key}: ${wrong}`);
    }
    if (
      flags.every((each) => given[each] === null) &&
      identity_checks.every(([key]) => given[key] === null) &&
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
    // The node to promote is locked too, because promotion clears `offline` and `drained`, and no other job
    // may set them at the same time.
    const heir = node && heirOf(state, node, given);
    return [
      cluster_shared,
      nodeLock(node?.uuid ?? given.node, true),
      ...(heir ? [nodeLock(heir.uuid, true)] : []),
    ];
  },
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', async () => {
      const node = needNode(ctx.state, given.node);
      checkInstances(ctx, node, given);
      checkPower(ctx, node, given);
      const address = given.primary_ip === null ? null : planAddress(ctx, node, given.primary_ip, given);
      const changes = { ...changesOf(node, given), ...address?.changes };
      if (changes.ndparams && namesBallooning(given.ndparams))
        await admitChange(ctx, 'nodes', { ...node, ndparams: changes.ndparams });
      const switches = changedSwitches(ctx.state, { node: ({ uuid }) => uuid === node.uuid && changes });
      return {
        uuid: node.uuid,
        name: node.name,
        changes,
        ...(switches.length > 0 && { switches }),
        ...(address && { address }),
        ...(given.new_name !== null && { warnings: checkRename(ctx.state, node, given.new_name) }),
        heir: heirOf(ctx.state, node, given),
      };
    });
    const set = (uuid: string, changes: Changes): JobCommand => ({
      type: 'node-set',
      time: ctx.wall(),
      uuid,
      changes,
    });
    const promotion = plan.heir ? [set(plan.heir.uuid, { master_candidate: true })] : [];
    const renaming: readonly JobCommand[] =
      given.new_name === null
        ? []
        : [{ type: 'node-rename', time: ctx.wall(), uuid: plan.uuid, name: given.new_name }];
    await checkSwitches(ctx, plan.switches);
    if (plan.address) await checkAddress(ctx, plan, plan.address);
    await ctx.commit('set', [...promotion, set(plan.uuid, plan.changes), ...renaming]);
    for (const warning of plan.warnings ?? []) await ctx.log(warning, 'warning');
    await createSwitches(ctx, plan.switches);
    if (plan.heir) await ctx.log(`node ${plan.heir.name} was promoted to master candidate in its place`);
    return [
      ...flags.filter((each) => given[each] !== null).map((each) => [each, given[each]] as const),
      ...identity_checks.flatMap(([key]) => (given[key] === null ? [] : [[key, given[key]] as const])),
      ...(given.powered === null ? [] : [['powered', given.powered] as const]),
      ...changedParams('nd', given.ndparams ?? {}),
    ];
  },
};

/**
 * Returns the node that `auto_promote` makes a master candidate when the last candidate is demoted, or null.
 */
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

/**
 * Applies Ganeti's rules: the power state is tracked only for nodes with an out-of-band program, and a node
 * that is powered off cannot be set online.
 */
function checkPower(ctx: RunContext, node: Node, given: NodeParams): void {
  const group = groupOfNode(ctx.state, node.uuid);
  const filled = group === null ? {} : fillNdParams(clusterOf(ctx.state), group, node);
  const refuse = (what: string): never => {
    throw new OpError('OpPrereqError', `node ${node.name} ${what}`, 'wrong_state');
  };
  if (given.powered !== null && oobProgram(filled, node) === '')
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
