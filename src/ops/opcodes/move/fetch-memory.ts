/**
 * Finishes a post-copy migration. The guest already runs on its new node, and the rest of its memory is
 * fetched from its former process. If that memory is no longer available, the guest is lost. It is then
 * restarted from its disks, and the job ends with an error that says so.
 */
import type { Owner } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { startGuest } from '../instance/instance-steps.ts';

/**
 * One side of the migration: the node, its boot counter and the instance's ownership counter (epoch) there,
 * plus the node's name.
 */
export interface Side extends Owner {
  readonly name: string;
}

/** Returns the result of a step, or the reason why it failed. */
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

/**
 * Transfers the remaining memory of a guest that this job has migrated and that has resumed on the target.
 */
export async function fetchMemory(
  ctx: RunContext,
  facts: InstanceFacts,
  { from, to }: { readonly from: Side; readonly to: Side },
): Promise<void> {
  const { uuid, name, hypervisor } = facts;
  const args = { instance: uuid, epoch: from.epoch };
  const { failure: why } = await outcomeOf(ctx.step('send-rest', from.node, 'instance.send-rest', args));
  // The target is always asked. It has to clean up, and even after a failed transfer all memory may have
  // arrived.
  const asked = await outcomeOf(
    ctx.step('is-whole', to.node, 'instance.is-whole', { instance: uuid, epoch: to.epoch }),
  );
  // The migration ends here in every case, because no more memory is sent.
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
