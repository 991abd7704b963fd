/** Steps that leave no record when they are not needed, so that a release without them can resume the job. */

import type { Command } from '../../config/commands.ts';
import type { RunContext } from './op-context.ts';

/** False while a replay passes a place where the earlier leader recorded no step of this name. */
export const mayTakeStep = (ctx: RunContext, name: string): boolean => (ctx.upcoming() ?? name) === name;

/** Commits what `make` returns at the last moment, unless that is nothing. */
export async function commitIfAny(
  ctx: RunContext,
  name: string,
  make: () => readonly Command[],
): Promise<void> {
  if (!mayTakeStep(ctx, name)) return;
  await ctx.commitNow(name, () => {
    const commands = make();
    return commands.length > 0 ? commands : null;
  });
}
