/**
 * Runs a switch, which is a planned move of replicated instances to a paired cluster (the other site). The
 * guests stop here, and their copies there (standbys) start without losing any write.
 */

import { startGroups } from '../../../config/ha/start-order.ts';
import { jobKey } from '../../../config/keys.ts';
import { mayCompare } from '../../../config/sites/comparison.ts';
import { counted } from '../../../text/quantities.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { mayTakeStep } from '../../engine/optional-steps.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { flag, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { type Chosen, choice_params, chooseReplicas, namesOf } from './chosen.ts';
import { awaitEach, type Failure, submitEach, throwFailures } from './each-instance.ts';
import { warnOutOfSync } from './out-of-sync.ts';
import { shutdown_timeout } from './replica-handover.ts';
import { sendEach } from './replication-run.ts';
import { preflight } from './switch-check.ts';
import { compareForSwitch } from './verify/for-switch.ts';

const parse = parser({
  site_name: name,
  ...choice_params,
  shutdown_timeout,
  accept_differences: optional(flag, false),
});

type Given = ReturnType<typeof parse>;

const stops_at_a_time = 8;
const takeover_timeout_ms = 120_000;
const start_timeout_ms = 1_800_000;

/**
 * Earlier replication errors are only warnings. Their cause may have been fixed since, which only a transfer
 * can show.
 */
async function warnOfErrors(ctx: RunContext, chosen: readonly Chosen[]): Promise<void> {
  const warnings = await ctx.learn('errors', () =>
    chosen.flatMap((one) => {
      const replica = ctx.state.get('site_replicas', one.uuid);
      const error = replica?.peer?.error ?? replica?.error;
      return error
        ? [`the switch may fail, because the replication of ${one.name} has a problem: ${error}`]
        : [];
    }),
  );
  for (const text of warnings) await ctx.log(text, 'warning');
}

function stopGroups({ state }: RunContext, chosen: readonly Chosen[]): readonly (readonly Chosen[])[] {
  return startGroups(chosen.flatMap(({ uuid }) => state.get('instances', uuid) ?? []))
    .map((group) => group.map((one) => ({ uuid: one.uuid, name: one.name })))
    .reverse();
}

/**
 * Hands the instances over in reverse start order. After a failure the remaining groups stay here, because
 * the guest that is still here may depend on them.
 */
async function handOver(
  ctx: RunContext,
  given: Given,
  chosen: readonly Chosen[],
): Promise<readonly Failure[]> {
  const groups = await ctx.learn('order', () => stopGroups(ctx, chosen));
  const op = { OP_ID: 'OP_REPLICA_HANDOVER', shutdown_timeout: given.shutdown_timeout, switch_job: ctx.job };
  for (const [turn, group] of groups.entries()) {
    await ctx.log(`shutting down ${namesOf(group)} and sending the last changes`);
    const children = await submitEach(ctx, `stop-${turn}`, group, () => op, stops_at_a_time);
    const failures = await awaitEach(ctx, `stop-${turn}`, children, 'the shutdowns and the last transfers');
    for (const child of children) {
      const result = ctx.state.get('jobs', jobKey(child.job))?.ops[0]?.result as { killed?: boolean } | null;
      const text = `instance ${child.name} did not shut down within ${given.shutdown_timeout} s and was killed; data that it had not written to its disks is lost`;
      if (result?.killed) await ctx.log(text, 'warning');
    }
    const skipped = groups
      .slice(turn + 1)
      .flat()
      .map((one) => ({ name: one.name, problem: 'it was left at this site' }));
    if (failures.length > 0) return [...failures, ...skipped];
  }
  return [];
}

function takeoverProblem({ state }: RunContext, site: string, uuid: string): string | null {
  const replica = state.get('site_replicas', uuid);
  if (replica?.role !== 'standby') return 'it was promoted by force during the switch; see skein site status';
  if (replica.handover !== null)
    return `it is stopped here, and site ${site} has not confirmed that it took over; the switch continues by itself when that site answers (see skein site status)`;
  if (replica.peer?.starting) return `site ${site} has taken it over, but has not started it yet`;
  const error = replica.peer?.error;
  return error ? `site ${site} has taken it over, but reports: ${error}` : null;
}

async function awaitTakeover(
  ctx: RunContext,
  site: string,
  handed: readonly Chosen[],
): Promise<readonly Failure[]> {
  const replicas = () => handed.flatMap(({ uuid }) => ctx.state.get('site_replicas', uuid) ?? []);
  const isTaken = (): boolean => cancelWanted(ctx) || replicas().every(({ handover }) => handover === null);
  const isStarted = (): boolean => cancelWanted(ctx) || replicas().every(({ peer }) => !peer?.starting);
  await ctx.until(isTaken, takeover_timeout_ms, `site ${site} to take over`);
  await ctx.until(isStarted, start_timeout_ms, `site ${site} to start the guests`);
  return ctx.learn('takeover', () =>
    handed.flatMap((one) => {
      const problem = takeoverProblem(ctx, site, one.uuid);
      return problem === null ? [] : [{ name: one.name, problem }];
    }),
  );
}

export const siteSwitch: Opcode<Given> = {
  id: 'OP_SITE_SWITCH',
  version: 1,
  rights: 'cluster',
  waits_for_jobs: true,
  parse,
  summary: ({ site_name }) => summary('OP_SITE_SWITCH', site_name),
  locks: ({ site_name }) => [{ name: `site-switch/${site_name}`, exclusive: true }],
  async run(ctx: RunContext, given) {
    const site = given.site_name;
    const chosen = await ctx.learn('instances', () => chooseReplicas(ctx.state, given, ['primary']));
    const [refuses, is_dry] = [!given.accept_differences, isDryRun(ctx)];
    // In a real run, differences between a standby's settings and its original's are not refused yet, because
    // the first transfer may resolve them.
    await preflight(ctx, 'check', site, chosen, { refuses: refuses && is_dry, warns: is_dry });
    await ctx.log(`instances to move to site ${site}: ${namesOf(chosen)}`);
    await warnOfErrors(ctx, chosen);
    ctx.intend((preview) => {
      for (const { uuid, name: instance } of chosen)
        if (ctx.state.get('instances', uuid)?.admin_state === 'up')
          preview.add({
            kind: 'restart',
            instance,
            text: `stop instance ${instance}, and restart it at site ${site}`,
          });
    });
    ctx.pointOfNoReturn();
    await ctx.log('sending their changes while they are still running');
    await throwFailures(ctx, await sendEach(ctx, chosen), 'could not be sent, so no guest was stopped');
    // The comparison of the standbys' disks with their checksums may take hours, so any refusal should come
    // before it.
    if (mayTakeStep(ctx, 'check-sent') && (ctx.upcoming() !== null || mayCompare(ctx.state)))
      await preflight(ctx, 'check-sent', site, chosen, { refuses, warns: false });
    await compareForSwitch(ctx, site, chosen);
    // The check is repeated, because the transfers may have taken a long time, and may have created or
    // resized standbys.
    await preflight(ctx, 'check-again', site, chosen, { refuses, warns: true });
    const stop_failures = await handOver(ctx, given, chosen);
    const handed = await ctx.learn('handed', () =>
      chosen.filter(({ uuid }) => ctx.state.get('site_replicas', uuid)?.role === 'standby'),
    );
    await ctx.commit('announce', [{ type: 'replicas-announce', time: ctx.wall(), switch_job: ctx.job }]);
    const failures = [
      ...stop_failures.filter((failure) => !handed.some((one) => one.name === failure.name)),
      ...(await awaitTakeover(ctx, site, handed)),
    ];
    const moved = handed.filter((one) => !failures.some((failure) => failure.name === one.name));
    if (moved.length > 0)
      await ctx.log(
        `site ${site} is now the primary of ${counted(moved.length, 'instance')}: ${namesOf(moved)}`,
      );
    await warnOutOfSync(ctx, site, moved);
    await throwFailures(ctx, failures, 'did not complete the switch');
    return null;
  },
};
