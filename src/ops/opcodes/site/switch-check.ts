/**
 * Before a switch (a planned move of instances to a paired cluster, the other site) stops a guest, it asks
 * that site whether the guest would work there.
 */

import type { StateView } from '../../../config/api.ts';
import { guestSettings } from '../../../config/sites/guest-settings.ts';
import type { StandbyCheck, SwitchQuestion } from '../../../config/sites/standby-check.ts';
import { oneLine } from '../../../text/escape.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { SitePorts } from '../../types.ts';
import { type Chosen, wrongState } from './chosen.ts';
import { type Failure, throwFailures } from './each-instance.ts';
import { needAnswer } from './replica-handover.ts';
import { isDifference } from './standby/differences.ts';

export interface OnDifferences {
  readonly refuses: boolean;
  /** Whether to log the warnings for the instances that may move. */
  readonly warns: boolean;
}

/**
 * Parameters are sent only for this many recently changed instances, because those of all instances would not
 * fit into one call.
 */
const max_with_params = 200;
const advice = 'correct that and run skein replication run, or use --accept-differences';

function questionsOf(state: StateView, chosen: readonly Chosen[]): SwitchQuestion[] {
  const last_changed = chosen
    .flatMap(({ uuid }) => state.get('instances', uuid) ?? [])
    .sort((a, b) => b.mtime - a.mtime)
    .slice(0, max_with_params);
  return chosen.map(({ uuid }) => {
    const instance = state.get('instances', uuid);
    const question = { instance: uuid, start: instance?.admin_state === 'up' };
    if (instance === undefined || !last_changed.includes(instance)) return question;
    const { hvparams, beparams } = guestSettings(state, instance);
    return { ...question, guest: { hvparams, beparams } };
  });
}

async function ask(
  sites: SitePorts,
  site: string,
  questions: SwitchQuestion[],
): Promise<readonly StandbyCheck[]> {
  const checks = await sites.checkThere(site, questions);
  if (checks?.length === questions.length) return checks;
  if (checks !== null) throw new Error('it has not checked all instances');
  const problems = await sites.obstacles(
    site,
    questions.map(({ instance, start }) => ({ instance, start })),
  );
  const warnings = await sites.warnings(site);
  return questions.map(({ instance }, at) => ({
    obstacle: problems[at] ?? null,
    warnings: [...(warnings.get(instance) ?? [])],
    is_pending: false,
  }));
}

async function findFailures(
  ctx: RunContext,
  site: string,
  chosen: readonly Chosen[],
  on_differences: OnDifferences,
): Promise<readonly Failure[]> {
  await needAnswer(ctx, site);
  const questions = questionsOf(ctx.state, chosen);
  const checks = await ask(ctx.ports.sites!, site, questions).catch((error: Error) => {
    throw wrongState(`a switch needs an answer from site ${site}: ${error.message}`);
  });
  const failures: Failure[] = [];
  for (const [at, { name }] of chosen.entries()) {
    const { obstacle, warnings, is_pending } = checks[at]!;
    const all = [...warnings, ...(is_pending ? ['its node there has not finished the start checks'] : [])];
    // Differences between the instance and its copy at the other site do not block a guest that is already
    // stopped, because it loses nothing by the switch.
    const refused = on_differences.refuses && questions[at]!.start ? all.filter(isDifference) : [];
    if (obstacle) failures.push({ name, problem: oneLine([obstacle, ...refused].join('; ')) });
    else if (refused.length > 0)
      failures.push({ name, problem: oneLine(`${refused.join('; ')} (${advice})`) });
    else if (on_differences.warns && all.length > 0)
      await ctx.log(oneLine(`${name} at site ${site}: ${all.join('; ')}`), 'warning');
  }
  return failures;
}

/** @throws OpError that names the instances which would not work there */
export async function preflight(
  ctx: RunContext,
  step: string,
  site: string,
  chosen: readonly Chosen[],
  on_differences: OnDifferences,
): Promise<void> {
  const failures = await ctx.learn(step, () => findFailures(ctx, site, chosen, on_differences));
  await throwFailures(ctx, failures, `cannot move to site ${site}, so no guest was stopped`);
}
