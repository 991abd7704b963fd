/**
 * Runs the admission check, which tests whether the nodes have enough capacity and keep their N+1 redundancy,
 * for a modification of one instance, such as more memory or virtual CPUs.
 */

import type { Instance } from '../../../../config/model.ts';
import { fillBeParams } from '../../../../config/params.ts';
import { inactiveReason } from '../../../../config/sites/standby.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { admitChange, lostRedundancy } from '../../../planning/admit-change.ts';
import { leastMemory } from '../../../planning/ballooning.ts';
import { admissionOf, admitGrowth } from '../../../planning/pick-node.ts';
import { clusterOf } from '../../common/lookup.ts';
import { checkStillFree } from '../../device/instance-devices.ts';

interface Growth {
  /** A warning from the admission check, or '' if there is none. */
  readonly warning: string;
  /**
   * The enlarged parameters. Placement uses them for this instance in other jobs until this job has ended.
   */
  readonly grown?: Pick<Instance, 'beparams' | 'hvparams'>;
}

/**
 * Checks the capacity for the changed instance, and returns any warning. Call it inside `ctx.learn`, which
 * records the result for a leader that resumes the job.
 * @throws OpError if the cluster parameter `admission` refuses the change.
 */
export async function admitModified(
  ctx: RunContext,
  before: Instance,
  changed: Instance,
  runtime_mib: number | null,
): Promise<Growth> {
  const { state } = ctx;
  const cluster = clusterOf(state);
  const least = (instance: Instance): number => leastMemory(state, instance, before.owner.node);
  // Memory that is set by hand counts as the instance's minimum here, because automatic ballooning does not
  // take it back.
  const is_pinned = runtime_mib !== null && runtime_mib > least(changed);
  const after = is_pinned ? { ...changed, beparams: { ...changed.beparams, minmem: runtime_mib } } : changed;
  const [was, is] = [fillBeParams(cluster, before), fillBeParams(cluster, after)];
  const grows = is.maxmem > was.maxmem || least(after) > least(before);
  const gains_device = after.devices?.some((device) => !before.devices?.includes(device)) === true;
  const comes_online = before.admin_state === 'offline' && after.admin_state === 'down';
  if (comes_online) checkStillFree(state, after);
  const counts_again = (is.auto_balance && !was.auto_balance) || gains_device || comes_online;
  const refuses =
    admissionOf(cluster).admission === 'refuse' && !before.forthcoming && !inactiveReason(state, before);
  if (refuses && counts_again) await admitChange(ctx, 'instances', after);
  const asks = refuses ? grows || is.vcpus > was.vcpus : grows && before.admin_state === 'up';
  const warns = gains_device && admissionOf(cluster).admission === 'warn';
  const unsafe = warns ? await lostRedundancy(ctx, 'instances', after) : null;
  const no_spare = unsafe === null ? '' : `the node group loses its N+1 redundancy: ${unsafe}`;
  if (!asks) return { warning: no_spare };
  const warning = await admitGrowth(ctx, after);
  const { beparams, hvparams } = after;
  if (warning === '') return { warning: no_spare, grown: { beparams, hvparams } };
  // A warning means that the instance's own node lacks the capacity for this size, so admitGrowth has not
  // checked the other nodes.
  if (refuses) await admitChange(ctx, 'instances', after);
  return { warning };
}
