/**
 * Warns of known disk damage before a promotion, in which the stopped copies of another cluster's instances
 * take over from them. A promotion does not compare the disks with their checksums itself, and the leader
 * cancels comparisons that would delay it (src/node/local/sites/leader/comparisons.ts).
 */

import { comparisonOf } from '../../../../config/sites/comparison.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import type { Chosen } from '../chosen.ts';

/**
 * Logs a warning for each instance with damaged disks or a failed comparison. It adds nothing to the job's
 * recorded steps.
 */
export async function warnOfDamage(ctx: RunContext, chosen: readonly Chosen[]): Promise<void> {
  for (const { uuid, name } of chosen) {
    const { damage, failure } = comparisonOf(ctx.state.get('site_replicas', uuid));
    if (damage?.repaired === false)
      await ctx.log(
        `the disks of ${name} are damaged, so they must first be written again from an intact recovery point`,
        'warning',
      );
    if (failure) await ctx.log(`the last comparison of ${name} has failed: ${failure.text}`, 'warning');
  }
}
