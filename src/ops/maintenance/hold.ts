/**
 * Puts a maintenance job on hold and waits until it is resumed. A job is held at an operator's request, or
 * because it found a problem that a person should check.
 */
import { jobKey } from '../../config/keys.ts';
import type { RunContext } from '../engine/op-context.ts';

export function cancelWanted(ctx: RunContext): boolean {
  return ctx.state.get('jobs', jobKey(ctx.job))?.cancel_requested ?? false;
}

function isHeld(ctx: RunContext): boolean {
  return ctx.state.get('jobs', jobKey(ctx.job))?.hold !== undefined;
}

/**
 * Waits while the job is on hold. The wait is not recorded, so a new leader that resumes the job waits here
 * if the job is on hold at that time.
 */
export async function whileHeld(ctx: RunContext): Promise<void> {
  await ctx.until(
    () => !isHeld(ctx) || cancelWanted(ctx),
    undefined,
    'an operator to resume or cancel this job, which is on hold',
  );
}

/**
 * Puts the job on hold until an operator resumes or cancels it.
 * @param name Must be unique within the op.
 */
export async function holdJob(ctx: RunContext, name: string, reason: string): Promise<void> {
  const step_name = `hold-${name}`;
  const why = recordedReason(ctx, step_name) ?? reason;
  await ctx.commit(step_name, [{ type: 'job-hold', time: ctx.wall(), job: ctx.job, why }]);
  await ctx.log(`on hold: ${why}; to continue: skein maintenance resume ${ctx.job}`, 'warning');
  await whileHeld(ctx);
}

/**
 * Returns the reason that an earlier leader recorded for this hold, if any. A new leader that resumes the job
 * must request exactly the recorded step, but the reason may quote an error that an earlier release worded
 * differently.
 */
function recordedReason({ state, job, op }: RunContext, name: string): string | undefined {
  const step = state.list('steps').find((each) => each.job === job && each.op === op && each.name === name);
  const args = step?.args as { readonly commands: readonly { readonly why: string }[] } | undefined;
  return args?.commands[0]?.why;
}
