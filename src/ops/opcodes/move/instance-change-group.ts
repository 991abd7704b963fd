/**
 * Moves an instance to another node group. It chooses a node there, and submits a separate job for the move.
 * Mirrored disks move one replica at a time.
 */

import { isLocal, isReplicated, usesDiskGate } from '../../../config/disk-templates.ts';
import { stoppedSyncObstacle } from '../../../config/disks/stopped-sync.ts';
import type { Instance, Node, NodeGroup, OpInput } from '../../../config/model.ts';
import type { HowItMoves } from '../../../placement/model/cluster.ts';
import { submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, targetGroupsEnv } from '../../hooks/declare-hooks.ts';
import { flag, listOf, name, nullable, optional, parser, wrongInput } from '../../params.ts';
import { anyMoveOp, howItMoves, moveOp, secondaryOp } from '../../planning/move-op.ts';
import { noNodeFits } from '../../planning/no-capacity.ts';
import { built_in_allocator } from '../../planning/pick-node.ts';
import { wantedInstance } from '../../planning/placement-view.ts';
import { previewChild } from '../../preview/child-moves.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  clusterOf,
  instance_ref,
  instanceLocks,
  needGroup,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { nodesOutsideProject } from '../project/project-limits.ts';
import { firstAble, type Needs, needsOn, type PassedOver, problemsOn, type Target } from './target-check.ts';

const parse = parser({
  ...instance_ref,
  early_release: optional(flag, false),
  iallocator: nullable(built_in_allocator),
  target_groups: nullable(listOf(name, 1_000)),
});

interface ChangeGroupParams {
  readonly instance: string;
  /** The allowed target groups. Null or an empty list means any group except the current one. */
  readonly target_groups: readonly string[] | null;
  /** If true, the guest is stopped and restarted even if it could be migrated. */
  readonly force_failover?: boolean;
  readonly early_release: boolean;
}

export const instanceChangeGroup: Opcode<ChangeGroupParams> = {
  id: 'OP_INSTANCE_CHANGE_GROUP',
  version: 2,
  rights: 'cluster',
  hooks: instanceHooks('instance-change-group', { pre: 'leader', post: 'leader', env: targetGroupsEnv }),
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parse(input);
    return {
      instance: refOf('instance_name', instance_name, instance_uuid),
      target_groups: rest.target_groups,
      early_release: rest.early_release,
    };
  },
  summary: (given) => summary('OP_INSTANCE_CHANGE_GROUP', given.instance),
  locks: (given, state) => instanceLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const { plan } = await firstAble(
      ctx,
      await ctx.learn('plan', () => planChangeOfGroup(ctx, given)),
      async ({ target, needs }, step) => (needs === null ? [] : problemsOn(ctx, step, target.uuid, needs)),
      (passed) => planChangeOfGroup(ctx, given, passed),
    );
    ctx.intend((preview) => previewChild(preview, plan.instance, plan.op));
    if (!ctx.is_dry)
      await ctx.log(`moving instance ${plan.instance} to node ${plan.node} in group ${plan.group}`);
    // A submitted job is not rolled back.
    ctx.pointOfNoReturn();
    const jobs = await submitChildren(ctx, 'move', [plan.op], `change of group, job ${ctx.job}`);
    return { jobs: jobs.map((id) => [true, id] as const) };
  },
};

interface Plan {
  readonly instance: string;
  readonly node: string;
  readonly group: string;
  readonly facts: { readonly name: string };
  readonly target: Target;
  /** What the target node must provide, or null if the guest will not run there. */
  readonly needs: Needs | null;
  /** The opcode or opcodes of the job that moves the instance. */
  readonly op: OpInput | readonly OpInput[];
}

/** Chooses the target node and the opcodes that move the instance there. Call it inside `ctx.learn`. */
export async function planChangeOfGroup(
  ctx: RunContext,
  given: ChangeGroupParams,
  passed: PassedOver = [],
): Promise<Plan> {
  const { state } = ctx;
  const instance = needInstance(state, given.instance);
  const from = needNode(state, instance.owner.node);
  const own = needGroup(state, from.group);
  const mirrored = isReplicated(instance.disk_template);
  const is_stopped =
    usesDiskGate(instance.disk_template) && instance.admin_state !== 'up' && !instance.forthcoming;
  const obstacle = is_stopped ? stoppedSyncObstacle(state, instance) : null;
  if (obstacle !== null)
    throw new OpError(
      'OpPrereqError',
      `instance ${instance.name} is ${instance.admin_state}, and its mirrored disks do not sync because ${obstacle}`,
      'wrong_state',
    );
  const groups = targetGroups(ctx, own, given.target_groups);
  const [target, second] = await chooseNodes(ctx, instance, groups, mirrored ? 2 : 1, [
    ...nodesOutsideProject(state, instance.project),
    ...passed,
  ]);
  const how = given.force_failover ? 'restarts' : howItMoves(clusterOf(state), instance);
  const { check, disks } = needsOn(state, instance.uuid, target.uuid, Number.POSITIVE_INFINITY);
  const is_shared = !mirrored && !isLocal(instance.disk_template);
  return {
    facts: { name: instance.name },
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    needs: instance.admin_state === 'up' ? { check, disks: is_shared ? disks : [] } : null,
    instance: instance.name,
    node: target.name,
    group: needGroup(state, target.group).name,
    op:
      second === undefined
        ? anyMoveOp(how, instance, target, true)
        : opsFor(how, instance, target, second, given.early_release),
  };
}

/**
 * Returns the groups that the instance may move to.
 * @throws OpError if there is no other group, or if `wanted` includes `own`.
 */
export function targetGroups(
  { state }: RunContext,
  own: NodeGroup,
  wanted: readonly string[] | null,
): readonly NodeGroup[] {
  if (wanted === null || wanted.length === 0) {
    const others = state.list('groups').filter(({ uuid }) => uuid !== own.uuid);
    if (others.length > 0) return others;
    throw wrongInput(`${own.name} is the only node group`);
  }
  const groups = wanted.map((ref) => needGroup(state, ref));
  if (groups.some(({ uuid }) => uuid === own.uuid))
    throw wrongInput(`the instance is already in group ${own.name}; choose another target group`);
  return groups;
}

/** Chooses one or two nodes, which are in the same group. */
export async function chooseNodes(
  { state, ports }: RunContext,
  instance: Instance,
  groups: readonly NodeGroup[],
  node_count: 1 | 2,
  passed: PassedOver = [],
): Promise<readonly [Node, second?: Node]> {
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  // Nodes with a current or stale replica are excluded, because it would conflict with the new replica.
  const holders = new Set(
    disks.flatMap(({ mirror }) => [...(mirror?.nodes ?? []), ...(mirror?.stale ?? [])]),
  );
  const answer = await ports.placement.choose(
    {
      type: 'allocate',
      instance: wantedInstance(state, instance, disks, 'running'),
      node_count,
      group: groups.length === 1 ? groups[0]!.uuid : null,
      exclude: state.list('nodes').flatMap(({ uuid, group }): readonly (readonly [string, string])[] => {
        if (!groups.some((wanted) => wanted.uuid === group)) return [[uuid, 'is not in a requested group']];
        return holders.has(uuid)
          ? [[uuid, 'is already holding a replica']]
          : passed.filter(([node]) => node === uuid);
      }),
      admission: 'off',
      check_policy: true,
    },
    // No capacity is reserved here. The job that moves the instance reserves it.
    () => null,
  );
  const [first, second] = (answer.nodes ?? []).map(({ node }) => needNode(state, node));
  if (first !== undefined && (second !== undefined || node_count === 1))
    return second === undefined ? [first] : [first, second];
  throw noNodeFits('no suitable node', answer.refused);
}

/**
 * Returns the opcodes that move a mirrored instance. The secondary replica moves to `target`, then the guest
 * moves there, and then the replica on the former primary node is replaced by one on `second`.
 */
function opsFor(
  how: HowItMoves,
  instance: Instance,
  target: Node,
  second: Node,
  early_release: boolean,
): readonly OpInput[] {
  const { name: instance_name, uuid: instance_uuid } = instance;
  const named = { instance_name, instance_uuid };
  const copyTo = (node: Node): OpInput => secondaryOp(instance, node, early_release);
  if (instance.forthcoming) return [anyMoveOp(how, instance, target, true), copyTo(second)];
  return [
    copyTo(target),
    { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', ...named },
    moveOp(instance, target, how, true),
    copyTo(second),
  ];
}
