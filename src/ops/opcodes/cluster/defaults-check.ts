/**
 * Has the nodes check new cluster defaults. Otherwise a mistake in the defaults would not show until the next
 * failover.
 */

import { template_without_disks } from '../../../config/disk-templates.ts';
import type { Cluster, Params } from '../../../config/model.ts';
import { ratesIn } from '../../../config/networks/nic-rates.ts';
import { fillHvParams, fillNicParams } from '../../../config/params.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { stateWithChanged } from '../../planning/admit-change.ts';
import { OpError } from '../../types.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import { clusterOf, isLost } from '../common/lookup.ts';
import { defaultChanges } from '../instance/machine/machine-changes.ts';
import { exceedsHost } from '../instance/start-check.ts';
import { samplesOf, trySample } from './default-samples.ts';

type Defaults = Pick<Cluster, 'hvparams' | 'os_hvp' | 'nicparams' | 'enabled_hypervisors'>;
type Question = NodeVerbs['node.check']['args'];

export const empty_question = {
  disk_template: template_without_disks,
  os: '',
  memory_mib: 0,
  hvparams: {},
  nics: [],
};

/**
 * Returns the checks for the nodes to run. Each change is checked once, however many OS definitions inherit
 * it.
 */
function questionsOf(before: Defaults, after: Defaults): readonly Question[] {
  const found = new Map<string, Question>();
  for (const hypervisor of after.enabled_hypervisors) {
    for (const os of ['', ...Object.keys(after.os_hvp)]) {
      const fill = (defaults: Defaults): Params => fillHvParams(defaults, { hypervisor, os, hvparams: {} });
      const [old, hvparams] = [fill(before), fill(after)];
      const changed = Object.entries(hvparams).filter(([name, value]) => value !== old[name]);
      const key = JSON.stringify([hypervisor, changed]);
      if (changed.length > 0 && !found.has(key))
        found.set(key, { ...empty_question, hypervisor, hvparams, paths_of: Object.fromEntries(changed) });
    }
  }
  const old = fillNicParams(before, { nicparams: {} });
  const now = fillNicParams(after, { nicparams: {} });
  const { mode, link } = now;
  if (mode === 'bridged' && (mode !== old.mode || link !== old.link))
    found.set('link', {
      ...empty_question,
      hypervisor: after.enabled_hypervisors[0]!,
      nics: [{ mode, link }],
    });
  if (ratesIn(now) !== undefined && (now.rate_in !== old.rate_in || now.rate_out !== old.rate_out))
    found.set('link', { ...empty_question, hypervisor: after.enabled_hypervisors[0]!, nics: [now] });
  return [...found.values()];
}

/**
 * Checks the changed defaults on the nodes. A node that does not answer only causes a warning.
 * @throws OpError `wrong_input` if a node finds a problem. With `force`, the problem is logged as a warning
 * instead.
 */
export async function checkDefaults(
  ctx: RunContext,
  changes: Partial<Defaults>,
  force: boolean,
): Promise<void> {
  if (!changes.hvparams && !changes.os_hvp && !changes.nicparams) return;
  const {
    nodes,
    questions,
    samples = [],
    machines = [],
  } = await ctx.learn('questions', () => ({
    questions: questionsOf(clusterOf(ctx.state), { ...clusterOf(ctx.state), ...changes }),
    samples: samplesOf(ctx, { ...clusterOf(ctx.state), ...changes }),
    machines: defaultChanges(ctx.state, { ...clusterOf(ctx.state), ...changes }),
    nodes: ctx.state
      .list('nodes')
      .filter((node) => node.vm_capable && !node.offline && !isLost(node))
      .map(({ uuid, name }) => ({ uuid, name })),
  }));
  for (const text of machines) await ctx.log(text, 'warning');
  for (const [at, question] of questions.entries()) {
    const answers = await Promise.all(nodes.map((node) => askNode(ctx, at, node, question)));
    const problems = answers.flatMap((answer) => answer.problems);
    if (problems.length > 0 && !force) throw wrongInput(`${some(problems)}; use --force to set it anyway`);
    const warnings = [...problems, ...answers.flatMap((answer) => answer.unasked)];
    if (warnings.length > 0) await ctx.log(some(warnings), 'warning');
  }
  for (const [at, sample] of samples.entries()) {
    const problem = await trySample(ctx, `dry-start-${at}`, sample);
    if (problem !== null) await refuseOrWarn(ctx, [problem], force);
  }
}

async function refuseOrWarn(ctx: RunContext, problems: readonly string[], force: boolean): Promise<void> {
  if (!force) throw wrongInput(`${some(problems)}; use --force to set it anyway`);
  await ctx.log(some(problems), 'warning');
}

/**
 * Refuses a default memory size with which an instance would be larger than its host, or only warns with
 * `force`. Call it inside `ctx.learn`, so that a leader that resumes the job does not repeat it.
 */
export async function checkDefaultMemory(ctx: RunContext, after: Cluster, force: boolean): Promise<void> {
  const supposed = { ports: ctx.ports, state: stateWithChanged(ctx.state, 'cluster', after) };
  const problems = ctx.state
    .list('instances')
    .filter((one) => !inactiveReason(ctx.state, one) && exceedsHost(ctx, one, one.owner.node) === null)
    .flatMap((one) => exceedsHost(supposed, one, one.owner.node) ?? []);
  if (problems.length > 0) await refuseOrWarn(ctx, problems, force);
}

/**
 * Has one node run a check. Returns messages about the problems that it found, and in `unasked` a message if
 * the node could not be checked.
 * @param at The number of the check, which makes the name of the job step unique.
 */
export function askNode(
  ctx: RunContext,
  at: number,
  { uuid, name }: { readonly uuid: string; readonly name: string },
  question: Question,
): Promise<Record<'problems' | 'unasked', readonly string[]>> {
  return ctx.step(`check-${at}-${name}`, uuid, 'node.check', question).then(
    ({ problems }) => ({ problems: problems.map((text) => `node ${name}: ${text}`), unasked: [] }),
    (error: unknown) => {
      if (!(error instanceof OpError)) throw error;
      return { problems: [], unasked: [`node ${name} could not be checked: ${error.message}`] };
    },
  );
}

export function some(texts: readonly string[]): string {
  return texts.slice(0, 5).join('; ') + (texts.length > 5 ? `; and ${texts.length - 5} more` : '');
}
