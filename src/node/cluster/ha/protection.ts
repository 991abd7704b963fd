/**
 * Decides whether one guest would be restarted elsewhere if its host failed now. The verdict comes from the
 * prediction of `ha what-if`. If there are several causes, this file picks the one to remove first.
 */
import {
  autorepairPolicy,
  isAsynchronous,
  nodesInSync,
  permitsFailover,
  suspend_tag,
  tooFewHosts,
} from '../../../config/ha/protected.ts';
import { hypervisorTraits } from '../../../config/hypervisors/index.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { clusterOf, isLost } from '../../../ops/opcodes/common/lookup.ts';
import type { FailoverAsk, FailoverPlan } from '../../../placement/allocate/failover-plans.ts';
import { disksOf } from './no-failover.ts';
import { type PredictionView, whyLeftDown } from './outlook.ts';
import type { Hindrance } from './planner/symptom.ts';
import { quorumOutlooks } from './quorum-outlook.ts';
import { forecastFailures } from './what-if.ts';

/** Whether another node could take a guest that repair would try to move. */
type Takeover = 'protected' | 'capacity' | 'no-target';

/** Returns undefined for a guest that the prediction does not cover. */
export type TakeoverOf = (instance: Instance) => Takeover | undefined;

export type ProtectionCause =
  Takeover | Hindrance['cause'] | 'stopped' | 'standby' | 'node-down' | 'suspended' | 'no-replica';

/** Predicts the failure of every node. This is the costly part of the verdict. */
export async function predictTakeovers(
  view: PredictionView,
  place: (asks: readonly FailoverAsk[]) => Promise<readonly FailoverPlan[]>,
): Promise<TakeoverOf> {
  const placed_from = new Map<string, string>();
  const forecasts = await forecastFailures(view, view.state.list('nodes'), (asks) => {
    for (const { node, only } of asks) for (const uuid of only) placed_from.set(uuid, node);
    return place(asks);
  });
  const stuck = new Map<string, Takeover>();
  for (const { shortfalls, unprotected } of forecasts) {
    for (const { instance, cause } of shortfalls)
      stuck.set(instance.uuid, cause === 'capacity' || cause === 'storage' ? 'capacity' : 'no-target');
    for (const { name } of unprotected.filter(({ is_waived }) => is_waived))
      for (const { uuid } of view.state.find('instances', `name ${name}`)) stuck.set(uuid, 'capacity');
  }
  return ({ uuid, owner }) =>
    placed_from.get(uuid) === owner.node ? (stuck.get(uuid) ?? 'protected') : undefined;
}

function withoutSuspension<T extends Pick<Instance, 'tags'>>(object: T): T {
  return { ...object, tags: object.tags.filter((tag) => !tag.startsWith(suspend_tag)) };
}

/** Returns which of its settings rules out the failover of a guest, wherever its disks are. */
function excludingSetting(
  { state, wall_s }: PredictionView,
  instance: Instance,
  node: Node,
): ProtectionCause | null {
  const cluster = clusterOf(state);
  const group = state.get('groups', node.group) ?? { tags: [] };
  if (!permitsFailover(autorepairPolicy(cluster, group, instance, wall_s, node))) {
    const usual = autorepairPolicy(
      withoutSuspension(cluster),
      withoutSuspension(group),
      withoutSuspension(instance),
      wall_s,
      withoutSuspension(node),
    );
    return permitsFailover(usual) ? 'suspended' : 'policy';
  }
  const is_unfenced = hypervisorTraits(instance.hypervisor)?.unfenced !== undefined;
  return is_unfenced || disksOf(state, instance).some(isAsynchronous) ? 'unsupported' : null;
}

/** Returns a function whose cost for one guest does not depend on the number of guests. */
export function protectionJudge(
  view: PredictionView,
  takeoverOf?: TakeoverOf,
): (instance: Instance) => ProtectionCause {
  const { state } = view;
  const quorumWithout = quorumOutlooks(view);
  const keeps_quorum = new Map<string, boolean>();
  const planners = new Map<string, (instance: Instance) => Hindrance | null>();
  const is_too_small = tooFewHosts(state.list('nodes')) !== '';
  return (instance) => {
    if ((state.get('site_replicas', instance.uuid)?.role ?? 'primary') !== 'primary') return 'standby';
    if (instance.admin_state !== 'up' || instance.forthcoming) return 'stopped';
    const node = state.get('nodes', instance.owner.node);
    if (node === undefined || node.offline || isLost(node)) return 'node-down';
    const has_quorum = keeps_quorum.get(node.uuid) ?? quorumWithout([node]).survives;
    keeps_quorum.set(node.uuid, has_quorum);
    if (!planners.has(node.uuid)) planners.set(node.uuid, whyLeftDown(view, [node], has_quorum));
    const hindrance = planners.get(node.uuid)!(instance);
    if (hindrance === null) return takeoverOf?.(instance) ?? 'unknown';
    const setting = excludingSetting(view, instance, node);
    if (setting !== null) return setting;
    if (is_too_small) return 'too-few-hosts';
    if (!has_quorum) return 'quorum';
    // A guest becomes HA-managed by a migration, which needs a secondary replica that is in sync.
    const disks = disksOf(state, instance);
    if (disks.some(({ mirror }) => mirror?.nodes.length === 1)) return 'no-replica';
    return hindrance.cause === 'not-managed' && nodesInSync(disks)?.size === 1 ? 'replica' : hindrance.cause;
  };
}
