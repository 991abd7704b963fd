/**
 * Compares the disks of standbys (stopped copies of another cluster's instances) with their checksums during
 * a rehearsal, which is a test of disaster recovery. A rehearsal boots only temporary instances that are
 * restored from the received backups, but a real takeover would start from these disks.
 */

import {
  comparisonOf,
  damageText,
  lacksComparison,
  mayCompare,
} from '../../../../config/sites/comparison.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { mayTakeStep } from '../../../engine/optional-steps.ts';
import { type Chosen, namesOf, transferSlots } from '../chosen.ts';
import { awaitEach, submitEach } from '../each-instance.ts';
import { verifyOp } from './replica-verify.ts';

/** Resolves to the problems by instance UUID. Damage that was repaired is only a warning. */
export async function compareForRehearsal(
  ctx: RunContext,
  site: string,
  chosen: readonly Chosen[],
): Promise<ReadonlyMap<string, string>> {
  const { state, job } = ctx;
  const problems = new Map<string, string>();
  if (!mayCompare(state) || !mayTakeStep(ctx, 'compare-0')) {
    await ctx.log(
      `the standbys' own disks are not checked below feature level 5; run skein cluster upgrade`,
      'warning',
    );
    return problems;
  }
  for (let round = 0; ; round++) {
    const step = `compare-${round}`;
    const { left, slots } = await ctx.learn(step, () => ({
      left: chosen
        .filter(({ uuid }) => !problems.has(uuid) && lacksComparison(state, uuid, job))
        .map(({ uuid, name }) => ({ uuid, name })),
      slots: transferSlots(state),
    }));
    if (left.length === 0) break;
    if (round === 0) await ctx.log(`comparing the standby disks of ${namesOf(left)} with their checksums`);
    const children = await submitEach(ctx, step, left, ({ uuid }) => verifyOp(site, uuid, job), slots);
    for (const { name, problem } of await awaitEach(ctx, step, children, 'the comparisons'))
      problems.set(left.find((one) => one.name === name)!.uuid, `the comparison has failed: ${problem}`);
  }
  for (const { uuid, name } of chosen) {
    const { damage } = comparisonOf(state.get('site_replicas', uuid));
    if (damage) await ctx.log(`${name}: ${damageText(damage)}`, 'warning');
  }
  return problems;
}
