/**
 * Has the primary node check its replicas of mirrored disks before a job relies on them. The node compares
 * the generation marker on each replica with the recorded one. This detects outdated replicas, such as a
 * volume that was replaced with an earlier copy.
 */

import { recordedGeneration } from '../../../config/disks/generations.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { findInstance, isLost, needInstance, needNode } from '../common/lookup.ts';

const step = 'generations';

function canCheck({ state }: RunContext, ref: string): boolean {
  const instance = findInstance(state, ref);
  if (instance === undefined) return false;
  const node = needNode(state, instance.owner.node);
  return (
    !isLost(node) &&
    !node.offline &&
    instance.disks.some((disk) => recordedGeneration(state, disk, node.uuid))
  );
}

/**
 * After this call, the configuration records whether the primary's replicas are outdated. If no disk has a
 * recorded generation, the job records no step for the check, so that a leader with an earlier release can
 * resume the job.
 */
export async function checkPrimaryReplicas(ctx: RunContext, ref: string): Promise<void> {
  if (ctx.upcoming() === null ? !canCheck(ctx, ref) : ctx.upcoming() !== step) return;
  const { node, disks } = await ctx.learn(step, () => {
    const { owner, disks: all } = needInstance(ctx.state, ref);
    return { node: owner.node, disks: all };
  });
  for (const [index, disk] of disks.entries())
    await ctx.step(`${step}-${index}`, node, 'disk.info', { disk });
}
