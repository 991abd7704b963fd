/** Tries new default hypervisor parameters on some of the instances that inherit them. */

import type { Cluster } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import { inactiveReason } from '../../../config/sites/standby.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { clusterOf, isLost, needNode } from '../common/lookup.ts';
import { type DryStartArgs, dryStartArgs, mayTrySettings } from '../instance/start-check.ts';

type Sample = Readonly<Record<'before' | 'after', DryStartArgs>>;

/** The number of samples is limited, because each sample starts the hypervisor. */
const max_samples = 8;

/**
 * Chooses a sample instance for each distinct set of hypervisor parameters that changes, up to `max_samples`.
 * Call it inside `ctx.learn`, which records the choice for a leader that resumes the job.
 */
export function samplesOf({ state }: RunContext, after: Cluster): readonly Sample[] {
  if (!mayTrySettings(state)) return [];
  const samples = new Map<string, Sample>();
  for (const instance of state.list('instances')) {
    const node = needNode(state, instance.owner.node);
    if (node.offline || isLost(node) || instance.forthcoming || inactiveReason(state, instance)) continue;
    const hvparams = fillHvParams(after, instance);
    if (sameData(hvparams, fillHvParams(clusterOf(state), instance))) continue;
    samples.set(JSON.stringify(hvparams), {
      before: dryStartArgs(instance),
      after: dryStartArgs({ ...instance, hvparams }),
    });
    if (samples.size === max_samples) break;
  }
  return [...samples.values()];
}

/**
 * Returns why an instance that can start now could not start with the new defaults, or null. A node that does
 * not answer only causes a warning.
 */
export async function trySample(
  ctx: RunContext,
  step: string,
  { before, after }: Sample,
): Promise<string | null> {
  const { name, primary_node } = after.instance;
  try {
    const { problem } = await ctx.step(step, primary_node, 'takeover.dry-start', after);
    if (problem === null) return null;
    const old = await ctx.step(`${step}-before`, primary_node, 'takeover.dry-start', before);
    return old.problem === null ? `instance ${name} could no longer start: ${problem}` : null;
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    await ctx.log(`instance ${name} could not be checked: ${error.message}`, 'warning');
    return null;
  }
}
