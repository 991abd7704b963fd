/**
 * The part of `failover --from-kept-replica` that returns an instance to the disks that it had before a move
 * or a conversion (docs/runbooks/kept-replica.md). Automatic repair never does that.
 */

import { formerDisksOf, isCompleteOn } from '../../../config/copies/former-disks.ts';
import { lossOfSuccessors } from '../../../config/copies/return-to-former.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { utcTime } from '../../../text/utc-time.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needInstance } from '../common/lookup.ts';
import { announceRemoval } from '../disk/former-disks.ts';
import type { Target } from './target-check.ts';

/** Returns null unless the node has former disks of the instance. */
export function planReturn(
  { state }: RunContext,
  instance: Instance,
  { uuid, name, boot }: Node,
): { target: Target; warning: string; ignored: null; former: string } | null {
  const record = formerDisksOf(state.list('former_disks'), instance.uuid).find((each) =>
    isCompleteOn(each, uuid),
  );
  if (record === undefined) return null;
  return {
    target: { uuid, name, boot },
    warning: `instance ${instance.name} continues from the disks that it had on node ${name} until ${utcTime(record.time)}, and loses what it has written since; check its data`,
    ignored: null,
    former: record.id,
  };
}

/**
 * Tells the hosts of the present disks that they must delete them, if the instance returns to former ones.
 */
export function announceReturn(ctx: RunContext, { disks, owner }: InstanceFacts): Promise<void> {
  const nodes = new Set([owner.node, ...disks.flatMap(({ others = [] }) => others)]);
  return announceRemoval(
    ctx,
    disks.map(({ template, spec }) => ({ template, spec })),
    [...nodes],
  );
}

/** @throws OpError unless the node proves that it still has the former disks. */
export async function permitReturn(
  ctx: RunContext,
  facts: InstanceFacts,
  id: string,
  node: string,
): Promise<void> {
  await ctx.permit(() => {
    const record = ctx.state.get('former_disks', id);
    if (record !== undefined)
      return lossOfSuccessors(ctx.state, needInstance(ctx.state, facts.uuid), record, node);
    const text = `the former disks of instance ${facts.name} have just been deleted, because its present disks work`;
    throw new OpError('OpPrereqError', text, 'wrong_state');
  });
}
