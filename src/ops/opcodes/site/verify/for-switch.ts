/**
 * Before a switch (a planned move of instances to a paired cluster, the other site), has that site compare
 * the disks of its copies (standbys) with their checksums, while the original guests are still running.
 */

import { mayCompare } from '../../../../config/sites/comparison.ts';
import { hasReason } from '../../../../errors/error-info.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { OpCanceled } from '../../../engine/op-result.ts';
import { mayTakeStep } from '../../../engine/optional-steps.ts';
import { cancelWanted } from '../../../maintenance/hold.ts';
import type { StandbyChecks } from '../../../types.ts';
import { type Chosen, wrongState } from '../chosen.ts';
import { throwFailures } from '../each-instance.ts';
import { sendEach } from '../replication-run.ts';

/** How long the other site may be unreachable. A short outage must not waste hours of reading. */
const max_outage_ms = 60_000;
/** The base timeout of the comparison. One second per MiB is added, which also leaves time for a repair. */
const min_timeout_s = 600;
/**
 * If the comparison took longer than this, the instances are replicated once more before they are stopped.
 * Otherwise the changes since the last transfer would add to the downtime.
 */
const resend_after_s = 60;

function timeoutSeconds({ state }: RunContext, chosen: readonly Chosen[]): number {
  return chosen
    .flatMap(({ uuid }) => state.get('instances', uuid)?.disks ?? [])
    .reduce((sum, disk) => sum + (state.get('disks', disk)?.size ?? 0), min_timeout_s);
}

/**
 * Polls the other site until its comparison is done, or returns its first answer if `since` is null. Returns
 * null if that site cannot compare. Call it inside `ctx.learn`.
 */
async function poll(
  ctx: RunContext,
  site: string,
  chosen: readonly Chosen[],
  since: number | null,
): Promise<StandbyChecks | null> {
  const instances = chosen.map(({ uuid }) => uuid);
  const [began_ms, timeout_s] = [ctx.now_ms(), timeoutSeconds(ctx, chosen)];
  for (let answered_ms = began_ms; ctx.now_ms() - began_ms < timeout_s * 1000;) {
    if (cancelWanted(ctx)) throw new OpCanceled();
    const answer = await ctx.ports.sites!.verify(site, instances, since).catch((error: Error) => error);
    if (!(answer instanceof Error)) {
      if (answer === null || since === null || answer.pending === 0) return answer;
      answered_ms = ctx.now_ms();
    } else if (hasReason(answer, 'unknown-method')) return null;
    else if (ctx.now_ms() - answered_ms > max_outage_ms)
      throw wrongState(`a switch needs an answer from site ${site}: ${answer.message}`);
    await ctx.pause(Math.min(2_000, 200 + (ctx.now_ms() - began_ms) / 20));
  }
  throw wrongState(
    `site ${site} did not compare its standbys within ${timeout_s} s, so no guest was stopped`,
  );
}

/**
 * Runs the comparison. Below feature level 5 this does nothing, and the other site compares on its own
 * initiative.
 * @throws OpError if a standby is not intact.
 */
export async function compareForSwitch(
  ctx: RunContext,
  site: string,
  chosen: readonly Chosen[],
): Promise<void> {
  if (!mayCompare(ctx.state) || !mayTakeStep(ctx, 'compare-time')) return;
  const began_s = await ctx.learn('compare-time', ctx.wall);
  const begun = await ctx.learn('compare', () => poll(ctx, site, chosen, null));
  if (begun) await ctx.log(`site ${site} is comparing the disks of its standbys with their checksums`);
  const checks = begun && (await ctx.learn('compared', () => poll(ctx, site, chosen, begun.since)));
  if (checks === null)
    return ctx.log(
      `site ${site} cannot check the disks of its standbys until it is upgraded to feature level 5`,
      'warning',
    );
  const findings = checks.findings.flatMap(({ instance, text, failed }) =>
    chosen.filter(({ uuid }) => uuid === instance).map(({ name }) => ({ name, problem: text, failed })),
  );
  for (const { name, problem, failed } of findings)
    if (!failed) await ctx.log(`${name}: ${problem}`, 'warning');
  const failures = findings.filter(({ failed }) => failed);
  await throwFailures(ctx, failures, `failed the comparison at site ${site}, so no guest was stopped`);
  if (Math.abs((await ctx.time()) - began_s) > resend_after_s)
    await throwFailures(
      ctx,
      await sendEach(ctx, chosen, 'send-again'),
      'could not be sent, so no guest was stopped',
    );
}
