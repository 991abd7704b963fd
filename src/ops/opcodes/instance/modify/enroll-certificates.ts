/**
 * Adds Microsoft's Secure Boot certificates of 2023 to the UEFI variables of a stopped instance. There is
 * nothing to undo, because the variables are valid wherever the step is interrupted.
 */

import { halfWritten } from '../../../../config/disks/overwrite.ts';
import { checkLevel } from '../../../../config/levels.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { wrongInput } from '../../../params.ts';
import { OpError } from '../../../types.ts';
import { clusterOf, type InstanceFacts, instanceFacts, needInstance } from '../../common/lookup.ts';
import { asOpError } from '../../common/refusals.ts';
import { refuseIfForbidden } from '../../disk/secondary-permit.ts';
import { awaitDown, refuseUnlessDown } from '../need-down.ts';

function checkedFacts(ctx: RunContext, ref: string): InstanceFacts {
  const { state } = ctx;
  asOpError(() => checkLevel('adding Secure Boot certificates', clusterOf(state).feature_level));
  const facts = instanceFacts(state, ref);
  const instance = needInstance(state, facts.uuid);
  if (
    instance.forthcoming ||
    !instance.disks.some((uuid) => state.get('disks', uuid)?.role === 'secure_boot')
  )
    throw wrongInput(
      `instance ${facts.name} has no Secure Boot variables; only an instance with secure_boot=true has certificates`,
    );
  const incomplete = halfWritten(instance);
  if (incomplete !== null) throw new OpError('OpPrereqError', incomplete, 'wrong_state');
  refuseIfForbidden(ctx, instance, 'outdate');
  // This comes last, so that nobody stops the guest for a request that is refused anyway.
  refuseUnlessDown(facts);
  return facts;
}

/** Resolves to the names of the certificates that were added. */
export async function enrollCertificates(ctx: RunContext, ref: string): Promise<readonly string[]> {
  const facts = await ctx.learn('certificate-facts', () => checkedFacts(ctx, ref));
  const { uuid, name, owner } = facts;
  const text = `add the Secure Boot certificates of 2023 that instance ${name} lacks`;
  ctx.intend((preview) => preview.add({ kind: 'create', instance: name, text }));
  await awaitDown(ctx, facts);
  const { added } = await ctx.step('enroll', owner.node, 'instance.enroll-certificates', { instance: uuid });
  return added;
}
