/** Checks whether a guest could start on its own node, without starting it. */

import type { StateView } from '../../../config/api.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance } from '../../../config/model.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { stateWithChanged } from '../../planning/admit-change.ts';
import { leastMemory, type SizedInstance } from '../../planning/ballooning.ts';
import { OpError } from '../../types.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import { clusterOf, type InstanceFacts, needInstance, needNode } from '../common/lookup.ts';
import { joinProblems, needsOn, problemsOn } from '../move/target-check.ts';

export type DryStartArgs = NodeVerbs['takeover.dry-start']['args'];

/**
 * Whether the feature level allows steps that try settings on a node. A leader of an earlier release could
 * not resume a job that has these steps.
 */
export const mayTrySettings = (state: StateView): boolean =>
  levelHas(clusterOf(state).feature_level, 'steps that try new settings');

/**
 * Returns the arguments of a dry start. They are recorded in the Raft log, so they leave out the OS
 * parameters, which are large or secret.
 */
export function dryStartArgs({
  osparams_private: _secret,
  owner_log: _log,
  ...instance
}: Instance): DryStartArgs {
  return { instance: { ...instance, osparams: {}, primary_node: instance.owner.node }, disks: [] };
}

/**
 * Returns a message if the instance would not fit even on the empty node. Returns null if it would fit, or if
 * the node has not reported its memory.
 */
export function exceedsHost(
  { state, ports }: Pick<RunContext, 'state' | 'ports'>,
  instance: SizedInstance & Pick<Instance, 'name'>,
  node: string,
): string | null {
  const needed_mib = leastMemory(state, instance, node);
  const total_mib = ports.live(node)?.total_memory_mib ?? 0;
  if (total_mib <= 0 || needed_mib <= total_mib) return null;
  return `instance ${instance.name} needs ${needed_mib} MiB of memory, but node ${needNode(state, node).name} has only ${total_mib} MiB in total`;
}

/**
 * In a dry run, runs the checks of a failover on the guest's own node. A real start skips them, because it
 * finds the same problems by itself and has stopped nothing that it would have to start again.
 * @param once The parameters for this start only.
 * @throws OpError if the guest could not start.
 */
export async function checkDryStart(
  ctx: RunContext,
  { uuid, name, owner, node_name, admin_state }: InstanceFacts,
  once: Partial<Pick<Instance, 'hvparams' | 'beparams'>> = {},
): Promise<void> {
  if (!isDryRun(ctx)) return;
  const trial = await ctx.learn('start-needs', () => {
    const runs = ctx.ports.live(owner.node)?.guests.some((guest) => guest.uuid === uuid);
    if (runs && admin_state === 'up') return null;
    const stored = needInstance(ctx.state, uuid);
    const instance = {
      ...stored,
      hvparams: { ...stored.hvparams, ...once.hvparams },
      beparams: { ...stored.beparams, ...once.beparams },
    };
    const state = stateWithChanged(ctx.state, 'instances', instance);
    return {
      needs: needsOn(state, uuid, owner.node, Number.POSITIVE_INFINITY),
      args: dryStartArgs(instance),
    };
  });
  if (trial === null) return;
  const problem =
    joinProblems(await problemsOn(ctx, 'start-check', owner.node, trial.needs)) ||
    (await ctx.step('dry-start', owner.node, 'takeover.dry-start', trial.args)).problem;
  if (problem === null) return;
  throw new OpError(
    'OpPrereqError',
    `node ${node_name} could not start instance ${name}: ${problem}`,
    'environment_error',
  );
}
