import type { OpInput } from '../../../src/config/model.ts';
import { runJob } from '../../cluster/jobs.ts';
import type { Context } from '../../cluster/session.ts';

/** Below this feature level, a node may have a release that refuses the parameter `skein_if_primary`. */
const if_primary_level = 6;

/**
 * Runs a job that fails unless its instance is still primary at this site. The role can change after the
 * provider has read it, for example while the job waits for the locks of a switch between the sites.
 */
export function runIfPrimary(context: Context, ops: readonly OpInput[]): Promise<void> {
  const is_known = (context.session.caller.feature_level ?? 1) >= if_primary_level;
  return runJob(context, is_known ? ops.map((op) => ({ ...op, skein_if_primary: true })) : ops);
}
