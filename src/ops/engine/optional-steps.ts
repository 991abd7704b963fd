/**
 * Helpers for optional steps. A step is an action of a job that is recorded, so that a new leader can resume
 * the job by replaying it. An optional step leaves no record when it is not needed. A leader with an earlier
 * release, which lacks the step, can then still resume the job.
 */

import type { JobCommand } from '../../config/copies/permitted.ts';
import type { RunContext } from './op-context.ts';

/**
 * Returns false during a replay if the earlier leader recorded a step with another name at this position,
 * which means that it skipped this step.
 */
export const mayTakeStep = (ctx: RunContext, name: string): boolean => (ctx.upcoming() ?? name) === name;

/** Commits the commands that `make` builds at the last moment. If there are none, no step is recorded. */
export async function commitIfAny(
  ctx: RunContext,
  name: string,
  make: () => readonly JobCommand[],
): Promise<void> {
  if (!mayTakeStep(ctx, name)) return;
  await ctx.commitNow(name, () => {
    const commands = make();
    return commands.length > 0 ? commands : null;
  });
}
