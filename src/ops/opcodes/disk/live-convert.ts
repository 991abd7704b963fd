/**
 * Converts the disks of a running instance. docs/internals/live-conversion.md explains why no write can be
 * lost.
 */

import type { StateView } from '../../../config/api.ts';
import { permitted } from '../../../config/copies/permitted.ts';
import { isLocal, isReplicated, isShared } from '../../../config/disk-templates.ts';
import { templateThatNeedsStop } from '../../../config/disks/live-conversion.ts';
import { tooFewHosts } from '../../../config/ha/protected.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import { clusterOf, type InstanceFacts } from '../common/lookup.ts';
import { announceRemoval, removeFormer } from './former-disks.ts';
import { makeNewDisks, type NewDisk, placed } from './new-disks.ts';
import { permitFor } from './secondary-permit.ts';

export type SettleArgs = NodeVerbs['disk.settle']['args'];

export const mustStop = ({ name }: InstanceFacts, why: string, change = 'converted'): OpError =>
  new OpError(
    'OpPrereqError',
    `instance ${name} is running and must be stopped before its disks are ${change}: ${why}`,
    'wrong_state',
    because('instance-running', { instance: name }),
  );

/** Refuses a live conversion that is impossible according to the configuration, without asking any node. */
export function checkLiveConversion(state: StateView, facts: InstanceFacts, template: string): void {
  const replicated = templateThatNeedsStop(facts.disk_template, template, clusterOf(state).feature_level);
  if (replicated !== undefined) throw mustStop(facts, `disk template ${replicated} is replicated`);
  if (clusterOf(state).feature_level < 3)
    throw mustStop(facts, 'converting a running instance needs feature level 3 (skein cluster upgrade)');
}

export async function convertLive(
  ctx: RunContext,
  facts: InstanceFacts,
  disk_template: string,
  disks: readonly NewDisk[],
): Promise<void> {
  const { uuid, name, owner } = facts;
  const { node, epoch } = owner;
  const { problem } = await ctx.step('may-mirror', node, 'disk.may-mirror', { instance: uuid });
  if (problem !== null) throw mustStop(facts, problem);
  const former = facts.disks.map(({ template, spec }) => ({ template, spec }));
  const made = placed(name, disks);
  await announceRemoval(ctx, former, [node]);
  await makeNewDisks(ctx, facts, made, node, disks[0]?.mirror?.nodes[1] ?? null, null);
  const settle = {
    verb: 'disk.settle',
    args: { instance: uuid, volumes: disks.map((disk) => disk.uuid) },
  } as const;
  await ctx.step('mirror', node, 'disk.mirror', { instance: uuid, epoch, disks: made }, { undo: settle });
  const permit = await permitFor(ctx, facts, 'drop');
  await ctx.commit('switch', [
    permitted(permit, {
      type: 'instance-disks',
      time: ctx.wall(),
      uuid,
      if_epoch: epoch,
      disk_template,
      disks,
      live: true,
    }),
  ]);
  ctx.pointOfNoReturn();
  await ctx.log(`converted instance ${name} to disk template ${disk_template}`);
  const becomes_shared = isLocal(facts.disk_template) && isShared(disk_template);
  if ((becomes_shared || isReplicated(disk_template)) && tooFewHosts(ctx.state.list('nodes')) !== '')
    await ctx.log(
      `instance ${name} cannot fail over automatically, because that needs three hosts that can vote; when the cluster has them, run skein ha protect ${name}`,
    );
  else if (becomes_shared)
    await ctx.log(
      `instance ${name} can fail over automatically only after its next migration or restart; run skein ha protect ${name}`,
      'warning',
    );
  // This is no warning, because `ha protect` itself converts to a mirror, and migrates the guest next.
  else if (isReplicated(disk_template))
    await ctx.log(
      `instance ${name} is protected once its replica is in sync and it has migrated or restarted`,
    );
  await settleAndRemove(ctx, facts, settle.args, former, []);
}

/**
 * Leaves the guest on the new disks, which the Raft log names by now, and removes the old ones. Returns false
 * if the guest may still use them.
 */
export async function settleAndRemove(
  ctx: RunContext,
  facts: InstanceFacts,
  args: SettleArgs,
  former: readonly PlacedDisk[],
  others: readonly string[],
): Promise<boolean> {
  const { node } = facts.owner;
  const problem_after = await ctx.step('settle', node, 'disk.settle', args, { tolerate_lost: true }).then(
    (done) => (done ? null : 'the node is down'),
    (error: unknown) => {
      if (error instanceof OpError) return error.message;
      throw error;
    },
  );
  // If the `settle` step failed, the guest may still be writing to the old disks too, so no other node may
  // remove them.
  if (problem_after === null) await removeFormer(ctx, former, node, others);
  else await ctx.log(`node ${facts.node_name} will remove the old disks later: ${problem_after}`, 'warning');
  return problem_after === null;
}
