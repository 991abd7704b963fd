/**
 * The end of a post-copy migration: the guest runs on its new node, and what it still lacks of its memory is
 * fetched from its former process. If that is not to be had any more the guest is lost: it is started again
 * from its disks, under an epoch of its own, and the job fails, to say so.
 */
import type { Owner } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { startGuest } from '../instance/instance-steps.ts';

/** An owner, and its node's name. */
export interface Side extends Owner {
  readonly name: string;
}

/** What a step has answered, or why it failed. */
async function outcomeOf<T>(
  step: Promise<T>,
): Promise<
  { readonly value: T; readonly failure: null } | { readonly value: null; readonly failure: string }
> {
  try {
    return { value: await step, failure: null };
  } catch (error) {
    if (error instanceof OpError) return { value: null, failure: error.message };
    throw error;
  }
}

/** Of a guest that this job has sent, and that has gone on. */
export async function fetchMemory(
  ctx: RunContext,
  facts: InstanceFacts,
  { from, to }: { readonly from: Side; readonly to: Side },
): Promise<void> {
  const { uuid, name, hypervisor } = facts;
  const args = { instance: uuid, epoch: from.epoch };
  const { failure: why } = await outcomeOf(ctx.step('send-rest', from.node, 'instance.send-rest', args));
  // Its host has something to put away; and where sending has failed the last of it may have come all the
  // same.
  const asked = await outcomeOf(
    ctx.step('is-whole', to.node, 'instance.is-whole', { instance: uuid, epoch: to.epoch }),
  );
  // Whatever comes now, nothing is sent any more.
  await ctx.commit('sent', [{ type: 'migration-end', time: ctx.wall(), uuid, job: ctx.job }]);
  if (why === null || asked.value?.whole === true) return;
  if (asked.failure !== null)
    throw new OpError(
      'OpExecError',
      `the post-copy memory transfer of instance ${name} from node ${from.name} may be incomplete (${why}), and node ${to.name} could not check it (${asked.failure}); reboot the instance if it hangs`,
      'environment_error',
    );
  const lost = `instance ${name} resumed on node ${to.name}, but the post-copy memory transfer from node ${from.name} failed (${why})`;
  await ctx.log(`${lost}; restarting it from its disks`, 'warning');
  await ctx.step('end-torn', to.node, 'instance.stop', { instance: uuid, name, hypervisor, timeout_ms: 0 });
  const text = `part of its memory was lost on the way from node ${from.name}; ended by job ${ctx.job}`;
  const [owner] = await ctx.commit('own-anew', [
    {
      type: 'instance-owner',
      time: ctx.wall(),
      uuid,
      if_epoch: to.epoch,
      node: to.node,
      boot: to.boot,
      evidence: { kind: 'stopped', text },
    },
  ]);
  const { epoch } = owner as Owner;
  await startGuest(ctx, facts, to.node, epoch, { hvparams: {}, paused: false, undo: false });
  throw new OpError('OpExecError', `${lost}; it was restarted from its disks`, 'environment_error');
}
