/**
 * Gives a running guest the `vcpus` and `maxmem` that `instance modify` has just stored. The configuration
 * comes first, so that the capacity is reserved before the guest uses it. What the guest cannot get now, it
 * gets at its next start.
 */

import type { Instance, Params } from '../../../../config/model.ts';
import { fillBeParams, fillHvParams } from '../../../../config/params.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { exclusiveOn } from '../../../planning/exclusive.ts';
import { refusalOfResize } from '../../../planning/pick-node.ts';
import { OpError } from '../../../types.ts';
import type { NodeVerbs } from '../../../verbs/node-verbs.ts';
import { clusterOf } from '../../common/lookup.ts';

type Verb = NodeVerbs['instance.resize'];

export interface ResizePlan {
  readonly name: string;
  readonly node: string;
  readonly args: Verb['args'];
}

/**
 * Plans the live resize, or returns null if the guest is not to be resized now. Call it inside `ctx.learn`.
 * @param given The backend parameters and the `hotplug` flag of the request.
 */
export async function planResize(
  ctx: RunContext,
  before: Instance,
  {
    beparams = before.beparams,
    hvparams = before.hvparams,
  }: Partial<Pick<Instance, 'beparams' | 'hvparams'>>,
  given: { readonly beparams: Params; readonly hotplug: boolean | null },
): Promise<ResizePlan | null> {
  const cluster = clusterOf(ctx.state);
  const after = { ...before, beparams, hvparams };
  const [cpus, memory] = ['vcpus', 'maxmem'].map((key) => key in given.beparams);
  // `max_vcpus` and `max_memory` can be set only at a feature level at which every node supports the resize
  // step.
  const has_maximum = [before, after]
    .map((instance) => fillHvParams(cluster, instance))
    .some((params) => params['max_vcpus'] || params['max_memory']);
  if (before.admin_state !== 'up' || given.hotplug === false || !(cpus || memory) || !has_maximum)
    return null;
  const { vcpus, maxmem } = fillBeParams(cluster, after);
  const { node, epoch } = before.owner;
  const { exclusive, exclusive_memory } = exclusiveOn(ctx.state, after, node);
  const full = await refusalOfResize(ctx, after);
  const no_capacity = full && `its node lacks the capacity: ${full}`;
  const has_exclusive = 'it has exclusive CPUs or memory';
  const wish = (total: number, refusal: string | null) => ({ total, refusal });
  const args = {
    instance: before.uuid,
    epoch,
    ...(cpus && { vcpus: wish(vcpus, exclusive ? has_exclusive : no_capacity) }),
    ...(memory && { memory: wish(maxmem, exclusive || exclusive_memory ? has_exclusive : no_capacity) }),
  };
  return { name: before.name, node, args };
}

const amounts = {
  vcpus: (count: number) => `${count} ${count === 1 ? 'vCPU' : 'vCPUs'}`,
  memory: (mib: number) => `${mib} MiB of memory`,
};

/** Logs what the guest has now, and what waits for its next start. */
export async function resizeGuest(ctx: RunContext, { name, node, args }: ResizePlan): Promise<void> {
  let result: Verb['result'];
  try {
    result = await ctx.step('resize', node, 'instance.resize', args, { tolerate_lost: true });
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    throw new OpError(
      'OpExecError',
      `instance ${name} was modified, but hotplug failed, so the change takes effect at the next start (skein instance reboot): ${error.message}`,
    );
  }
  if (result === null)
    return await ctx.log(`${name} is not running, so the change takes effect at its next start`, 'warning');
  for (const kind of ['vcpus', 'memory'] as const) {
    const [wish, got] = [args[kind], result[kind]];
    if (wish === undefined || got === undefined) continue;
    const has = `${name} now has ${amounts[kind](got.now)}`;
    if (got.problem === undefined) await ctx.log(has);
    else
      await ctx.log(
        `${name} has ${amounts[kind](got.now)} and gets ${amounts[kind](wish.total)} at its next start (skein instance reboot): ${got.problem}`,
        'warning',
      );
  }
}
