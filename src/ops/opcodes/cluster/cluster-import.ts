/**
 * Imports networks, node groups and instances of another cluster into the configuration. The disks must
 * already exist, or be copied by hand. Nothing is created on the nodes, and no node is contacted. No instance
 * is marked as up, because its guest may still run on the other cluster.
 *
 * The whole import is one Raft log entry. Objects whose UUID already exists are left unchanged, so the same
 * job can be repeated.
 */
import type { StateView } from '../../../config/api.ts';
import { type Command, checkCommand } from '../../../config/commands.ts';
import { isTakenInPlace } from '../../../config/disk-templates.ts';
import { fillBeParams } from '../../../config/params.ts';
import { Refused } from '../../../config/store/refused.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { isObject, listOf, nullable, type Param, paramsByName, parser, wrongInput } from '../../params.ts';
import { policySubject, violationsIn, violationsText } from '../../planning/policy-check.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_params, cluster_shared, clusterOf, groupOfNode, nodeLock } from '../common/lookup.ts';
import { checkBeParams, checkCpuMask, checkHvParams, type ParamSets } from '../common/param-check.ts';
import { osParamTexts } from '../instance/os-check.ts';

export const most_objects = 500;

export type Addition = Extract<Command, { type: 'network-add' | 'group-add' | 'instance-add' }>;

export const added_object: Param<Record<string, unknown>> = {
  expected: 'a command that adds a network, a group or an instance, without its time and boot',
  required: true,
  read: (value) => (isObject(value) ? value : undefined),
};
const parse = parser({
  objects: listOf(added_object, most_objects),
  /**
   * The private OS parameters, by instance UUID. They are passed separately, because only parameters with
   * this name are treated as private and encrypted.
   */
  osparams_private: nullable(paramsByName),
});

interface ImportParams {
  /**
   * The times and boot counters in these commands are 0. They are filled in when the commands are committed.
   */
  readonly objects: readonly Addition[];
}

interface Plan {
  /** The indexes of the objects that do not exist yet. */
  readonly missing: readonly number[];
  /** The boot counters of the primary nodes of the new instances, by node UUID. */
  readonly boots: { readonly [node: string]: number };
  readonly warnings: readonly string[];
}

export const clusterImport: Opcode<ImportParams> = {
  id: 'OP_CLUSTER_IMPORT',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { objects, osparams_private } = parse(input);
    const additions = objects.map((each, at) => readAddition(each, `OP_CLUSTER_IMPORT: object ${at}`));
    if (additions.some((each) => each.type === 'instance-add' && isTakenInPlace(each.instance.disk_template)))
      throw wrongInput('OP_CLUSTER_IMPORT cannot take volumes over in place; use OP_INSTANCE_TAKE_OVER');
    return { objects: withPrivate(additions, osparams_private ?? {}) };
  },
  summary: (given) => summary('OP_CLUSTER_IMPORT', `${given.objects.length} objects`),
  locks: ({ objects }) => [
    cluster_shared,
    cluster_params,
    ...objects.flatMap((each) =>
      each.type === 'instance-add'
        ? [
            { name: `instance/${each.instance.name}`, exclusive: true },
            nodeLock(each.instance.primary_node, false),
          ]
        : [],
    ),
  ],
  async run(ctx: RunContext, { objects }) {
    const plan = await ctx.learn('plan', () => planOf(ctx.state, objects));
    for (const warning of plan.warnings) await ctx.log(warning, 'warning');
    if (plan.missing.length === 0) return 0;
    const time = ctx.wall();
    await ctx.commit(
      'add',
      plan.missing.map((at) => {
        const each = objects[at]!;
        return each.type === 'instance-add'
          ? { ...each, time, boot: plan.boots[each.instance.primary_node]! }
          : { ...each, time };
      }),
    );
    return plan.missing.length;
  },
};

export function readAddition(given: Record<string, unknown>, what: string): Addition {
  const type = given.type;
  if (type !== 'network-add' && type !== 'group-add' && type !== 'instance-add')
    throw wrongInput(
      `${what} is of type ${JSON.stringify(type)}: expected an instance, a group or a network`,
    );
  try {
    const boot = type === 'instance-add' ? { boot: 0 } : {};
    const addition = checkCommand({ ...given, ...boot, time: 0 }) as Addition;
    if (addition.type !== 'instance-add') return addition;
    const { instance } = addition;
    if (instance.admin_state === 'up')
      throw wrongInput(
        `${what}: instance ${instance.name} is marked as up, but an imported instance must be down`,
      );
    const hvparams = checkHvParams(instance.hypervisor, instance.hvparams);
    return {
      ...addition,
      instance: { ...instance, hvparams, beparams: checkBeParams(instance.beparams) },
    };
  } catch (error) {
    throw error instanceof Refused ? wrongInput(`${what}: ${error.message}`) : error;
  }
}

export function withPrivate(objects: readonly Addition[], sets: ParamSets): readonly Addition[] {
  const left = new Map(Object.entries(sets));
  const all = objects.map((each) => {
    if (each.type !== 'instance-add') return each;
    const { instance } = each;
    if (instance.osparams_private !== undefined)
      throw wrongInput(
        `OP_CLUSTER_IMPORT: instance ${instance.name} has osparams_private: pass it in the parameter osparams_private instead`,
      );
    const given = left.get(instance.uuid);
    left.delete(instance.uuid);
    if (given === undefined) return each;
    return { ...each, instance: { ...instance, osparams_private: osParamTexts(given) } };
  });
  for (const uuid of left.keys())
    throw wrongInput(
      `OP_CLUSTER_IMPORT: osparams_private names ${uuid}: expected one of the imported instances`,
    );
  return all;
}

export function planOf(state: StateView, objects: readonly Addition[]): Plan {
  const cluster = clusterOf(state);
  const missing: number[] = [];
  const boots: Record<string, number> = {};
  const warnings: string[] = [];
  for (const [at, each] of objects.entries()) {
    if (alreadyExists(state, each)) continue;
    missing.push(at);
    if (each.type !== 'instance-add') continue;
    const { instance, disks } = each;
    const node = state.get('nodes', instance.primary_node);
    if (node === undefined)
      throw new OpError(
        'OpPrereqError',
        `instance ${instance.name} is on node ${instance.primary_node}, which does not exist`,
        'unknown_entity',
      );
    boots[node.uuid] = node.boot;
    checkCpuMask(cluster, instance);
    const subject = policySubject(fillBeParams(cluster, instance), {
      disks_mib: disks.map(({ size }) => size),
      nic_count: instance.nics.length,
      disk_template: instance.disk_template,
    });
    const violations = violationsIn(cluster, groupOfNode(state, node.uuid), subject);
    if (violations.length > 0)
      warnings.push(`instance ${instance.name} violates policy: ${violationsText(violations)}`);
  }
  return { missing, boots, warnings };
}

function alreadyExists(state: StateView, addition: Addition): boolean {
  switch (addition.type) {
    case 'network-add':
      return state.get('networks', addition.network.uuid) !== undefined;
    case 'group-add':
      return state.get('groups', addition.group.uuid) !== undefined;
    case 'instance-add':
      return state.get('instances', addition.instance.uuid) !== undefined;
    default:
      return addition satisfies never;
  }
}
