/**
 * Moves every instance of a node group to another group, each in a separate job. The instances move one at a
 * time, and each is placed just before its move, so that placement sees the capacity that the earlier moves
 * used. An instance that cannot move does not block the others. The job succeeds only if nothing is left in
 * the group, not even a secondary replica.
 */

import type { StateView } from '../../../config/api.ts';
import { counted } from '../../../text/quantities.ts';
import { runChild } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { groupHooks, targetGroupsEnv } from '../../hooks/declare-hooks.ts';
import { flag, listOf, name, nullable, optional, parser } from '../../params.ts';
import { built_in_allocator } from '../../planning/pick-node.ts';
import { previewChild } from '../../preview/child-moves.ts';
import type { Preview } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { findGroup, needGroup } from '../common/lookup.ts';
import { planChangeOfGroup, targetGroups } from '../move/instance-change-group.ts';

const parse = parser({
  group_name: name,
  target_groups: nullable(listOf(name, 1_000)),
  force_failover: optional(flag, false),
  sequential: { ...optional(flag, false), unused: true },
  early_release: optional(flag, false),
  iallocator: { ...nullable(built_in_allocator), unused: true },
});

type EvacuateParams = ReturnType<typeof parse>;

export const groupEvacuate: Opcode<EvacuateParams> = {
  id: 'OP_GROUP_EVACUATE',
  version: 1,
  rights: 'cluster',
  hooks: groupHooks('group-evacuate', {
    pre: 'leader-and-nodes',
    post: 'leader-and-nodes',
    env: targetGroupsEnv,
  }),
  waits_for_jobs: true,
  parse,
  summary: (given) => summary('OP_GROUP_EVACUATE', given.group_name),
  // The job does not take the cluster lock. Otherwise a job that waits for that lock exclusively would block
  // the moves that this job waits for.
  locks: ({ group_name }, state) => [
    { name: `evacuation/${findGroup(state, group_name)?.uuid ?? group_name}`, exclusive: true },
  ],
  async run(ctx: RunContext, given) {
    const { group, instances } = await ctx.learn('instances', () => {
      const found = needGroup(ctx.state, given.group_name);
      targetGroups(ctx, found, given.target_groups);
      const there = ctx.state
        .list('nodes')
        .filter((node) => node.group === found.uuid)
        .flatMap(({ uuid }) => [
          ...ctx.state.find('instances', `owner ${uuid}`),
          ...ctx.state
            .find('disks', `copy ${uuid}`)
            .flatMap((disk) => ctx.state.get('instances', disk.instance) ?? []),
        ])
        .sort((a, b) => (a.uuid < b.uuid ? -1 : 1));
      return { group: found.uuid, instances: [...new Map(there.map((each) => [each.uuid, each.name]))] };
    });
    ctx.intend((preview) => previewMoves(preview, given, instances, group));
    // A dry run ends here, so that its preview judges each instance after the moves before it.
    if (ctx.is_dry) ctx.pointOfNoReturn();
    await ctx.log(`moving ${counted(instances.length, 'instance')} out of group ${given.group_name}`);
    const jobs: (readonly [true, number])[] = [];
    let failed = 0;
    for (const [uuid, instance] of instances) {
      const end = await move(ctx, given, uuid, group);
      if (typeof end === 'number') jobs.push([true, end]);
      if (typeof end !== 'string') continue;
      failed += 1;
      await ctx.log(`instance ${instance}: ${end}`, 'warning');
    }
    if (failed === 0) return { jobs };
    throw new OpError(
      'OpExecError',
      `${failed} of ${counted(instances.length, 'instance')} could not be moved out of group ${given.group_name}; see skein job info ${ctx.job}`,
    );
  },
};

function isIn(state: StateView, instance: string, group: string): boolean {
  return state.get('nodes', state.get('instances', instance)?.owner.node ?? '')?.group === group;
}

/**
 * Explains that an instance still has a secondary replica in the group, or returns null if it has none there.
 */
function copyLeft(state: StateView, instance: string, group: string): string | null {
  const holder = (state.get('instances', instance)?.disks ?? [])
    .flatMap((uuid) => state.get('disks', uuid)?.mirror?.nodes ?? [])
    .map((uuid) => state.get('nodes', uuid))
    .find((node) => node?.group === group);
  return holder
    ? `its secondary replica is still on node ${holder.name}; move it with skein instance replace-disks --new-secondary NODE`
    : null;
}

/**
 * Moves one instance. Resolves to the ID of the job that moved it, to the reason why it was not moved, or to
 * null if it has already left the group.
 */
async function move(
  ctx: RunContext,
  given: EvacuateParams,
  instance: string,
  group: string,
): Promise<number | string | null> {
  const plan = await ctx.learn(`plan-${instance}`, () => planMove(ctx, given, instance, group));
  if (plan === null || typeof plan === 'string') return plan;
  await ctx.log(`moving instance ${plan.instance} to node ${plan.node} in group ${plan.group}`);
  const why = `evacuation ${ctx.job} of group ${given.group_name}`;
  const { job, problem } = await runChild(ctx, instance, plan.op, why);
  return problem === null ? job : `job ${job} failed: ${problem}`;
}

/** Returns the plan, the reason why the instance cannot move, or null if it has left the group. */
async function planMove(ctx: RunContext, given: EvacuateParams, instance: string, group: string) {
  try {
    if (!isIn(ctx.state, instance, group)) return copyLeft(ctx.state, instance, group);
    return await planChangeOfGroup(ctx, { ...given, instance });
  } catch (error) {
    if (error instanceof OpError) return error.message;
    throw error;
  }
}

async function previewMoves(
  preview: Preview,
  given: EvacuateParams,
  instances: readonly (readonly [uuid: string, name: string])[],
  group: string,
): Promise<void> {
  for (const [uuid, instance] of instances) {
    const plan = await planMove(preview.context, given, uuid, group);
    if (typeof plan === 'string') preview.refuse(instance, new OpError('OpPrereqError', plan, 'wrong_state'));
    else if (plan !== null) await previewChild(preview, instance, plan.op);
  }
}
