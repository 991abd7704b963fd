/**
 * Returns a moved instance to its former node if the target cannot start it, or is lost.
 *
 * The former disks are valid only as long as the guest has not run on the target, and a failed start does not
 * prove that. The guest is therefore first started paused, and only a failure of that start leads back.
 */

import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needInstance } from '../common/lookup.ts';
import { asOpError } from './failover-start.ts';
import { cannotTake, needsOn, problemsOn, type Target } from './target-check.ts';

export interface Return {
  /** The instance's new ownership counter on its former node. */
  readonly epoch: number;
  readonly cause: OpError;
}

/**
 * Returns null if the instance still belongs to the target. In either case, the caller must start the guest.
 * @param facts The facts about the instance before the move.
 */
export async function startPausedOrReturn(
  ctx: RunContext,
  facts: InstanceFacts,
  target: Target,
  epoch: number,
): Promise<Return | null> {
  const args = { instance: facts.uuid, epoch, hvparams: {}, paused: true, trial: true } as const;
  const cause = await ctx.step('start-paused', target.uuid, 'instance.start', args).catch(asOpError);
  if (!(cause instanceof OpError)) return null;
  const given = await giveBack(ctx, facts, target, epoch).catch(asOpError);
  if (!(given instanceof OpError)) {
    const owner = await ctx.learn('back-epoch', () => needInstance(ctx.state, facts.uuid).owner);
    return { epoch: owner.epoch, cause };
  }
  await ctx.log(`${cause.message}; the instance cannot go back: ${given.message}`, 'warning');
  return null;
}

/** @throws OpError unless the node confirms that it has no process of the guest, or may be lost and is. */
export async function killOn(
  ctx: RunContext,
  step: string,
  { uuid, name, hypervisor }: InstanceFacts,
  node: string,
  tolerate_lost = false,
): Promise<void> {
  await ctx.step(
    step,
    node,
    'instance.stop',
    { instance: uuid, name, hypervisor, timeout_ms: 0 },
    { tolerate_lost },
  );
}

/** @throws OpError only if the instance still belongs to the target. */
async function giveBack(
  ctx: RunContext,
  facts: InstanceFacts,
  target: Target,
  if_epoch: number,
): Promise<void> {
  const { uuid, owner } = facts;
  // A paused process on a lost target is harmless. Only this job would have resumed it, and it has its own
  // disks.
  await killOn(ctx, 'back-stop', facts, target.uuid, true);
  const needs = await ctx.learn('back-needs', () =>
    needsOn(ctx.state, uuid, owner.node, Number.POSITIVE_INFINITY),
  );
  const problems = await problemsOn(ctx, 'back-check', owner.node, needs);
  if (problems.length > 0) throw cannotTake(facts.node_name, facts.name, problems);
  const change = { time: ctx.wall(), uuid, if_epoch, node: owner.node, boot: facts.node_boot };
  const text = `did not start on node ${target.name}, and was returned to its former disks by job ${ctx.job}`;
  // Local disks change their node only at the end of a migration.
  const commands: readonly JobCommand[] = [
    { type: 'migration-begin', ...change, job: ctx.job },
    { type: 'instance-owner', ...change, evidence: { kind: 'migrated', text } },
  ];
  // Unlike a plain commit, a step records a refusal. A new leader must not propose these commands again,
  // because the guest may have run on the target by then.
  const guest = { instance: uuid, hypervisor: facts.hypervisor };
  await ctx.step('back-owner', owner.node, 'instance.state', guest, { commit: () => commands });
}
