/**
 * Checks the target nodes of planned moves in a dry run. A dry run submits no jobs, so it runs the checks
 * that the jobs of the moves would run.
 */

import { isLocal } from '../../../config/disk-templates.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { pickTarget, pickTargetWithDisks } from '../../planning/pick-node.ts';
import { needInstance, needNode } from '../common/lookup.ts';
import { firstAble, needsOn, type PassedOver, problemsOn } from '../move/target-check.ts';

interface Move {
  readonly instance: string;
  /** The target node, or null if placement chooses it. */
  readonly to: string | null;
}

async function planMove(ctx: RunContext, move: Move, passed: PassedOver) {
  const instance = needInstance(ctx.state, move.instance);
  const copies_disks = isLocal(instance.disk_template);
  const pick = () =>
    copies_disks
      ? pickTargetWithDisks(ctx, instance, null, passed)
      : pickTarget(ctx, instance, null, false, passed);
  const { uuid, name, boot } = move.to === null ? (await pick()).node : needNode(ctx.state, move.to);
  const { check, disks } = needsOn(ctx.state, instance.uuid, uuid);
  return {
    facts: { name: instance.name },
    target: { uuid, name, boot },
    needs: instance.admin_state === 'up' ? { check, disks: copies_disks ? [] : disks } : null,
  };
}

/**
 * Checks the target of each move. It does nothing in a real run.
 * @param may_choose Whether another node may replace a target that fails its check.
 * @throws OpError if no target can take an instance.
 */
export async function checkDryMoves(
  ctx: RunContext,
  moves: readonly Move[],
  may_choose: boolean,
): Promise<void> {
  if (!isDryRun(ctx)) return;
  for (const [at, move] of moves.entries())
    await firstAble(
      ctx,
      await ctx.learn(`needs-${at}`, () => planMove(ctx, move, [])),
      async ({ target, needs }, step) =>
        needs ? problemsOn(ctx, `move-${at}-${step}`, target.uuid, needs) : [],
      may_choose ? (passed) => planMove(ctx, { ...move, to: null }, passed) : null,
    );
}
