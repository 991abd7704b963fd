/**
 * Predicts what automatic repair would do if a node failed now. The repair planner decides, and the
 * targets come from the placement that a failover uses, in the order in which repair submits its jobs.
 * `ha what-if` shows the prediction for one node, and `cluster capacity`, `cluster verify` and the health
 * report sum it up for all.
 */
import type { StateView } from '../../../config/api.ts';
import { nodesInSync } from '../../../config/ha/protected.ts';
import { claimText, isOptional } from '../../../config/hypervisors/host-claims.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { fillBeParams } from '../../../config/params.ts';
import { clusterOf, isLost } from '../../../ops/opcodes/common/lookup.ts';
import { claimsOf } from '../../../ops/planning/claims-view.ts';
import type { FailureForecast } from '../../../ops/planning/failure-forecast.ts';
import { currentProblems, startChecksAge } from '../../../ops/planning/obstacles.ts';
import type { EvacuationMove } from '../../../placement/allocate/evacuation-plan.ts';
import type { FailoverAsk, FailoverPlan } from '../../../placement/allocate/failover-plans.ts';
import type { Shortfall } from '../../../placement/redundancy/stranded.ts';
import type { WhatIf } from '../../services/api/plan-types.ts';
import { disksOf } from './no-failover.ts';
import {
  failoverAsk,
  lastResortWarning,
  type Outlook,
  outlooks,
  type PredictionView,
  whyUnreachable,
} from './outlook.ts';

export interface WhatIfInput extends PredictionView {
  /** Places these instances, in this order, in a cluster in which the node is down. */
  place(instance_uuids: readonly string[], last_resorts: readonly string[]): Promise<FailoverPlan>;
}

export async function whatIfNodeFails(input: WhatIfInput, node: Node): Promise<WhatIf> {
  const { state } = input;
  const outlook = outlooks(input)([node]);
  const { survives, voters, voters_left, reason: cause } = outlook.quorum;
  const { only, last_resorts } = failoverAsk(input, node, outlook);
  const plan = await input.place(only, last_resorts);
  const reasons = new Map(outlook.left_down);
  for (const { instance, reason } of plan.stuck) reasons.set(instance.uuid, `no node can take it: ${reason}`);
  for (const { instance, to } of plan.moves) {
    const reason = whyUnreachable(outlook.quorum, to);
    if (reason !== null) reasons.set(instance.uuid, reason);
  }
  const moves = plan.moves.filter(({ instance }) => !reasons.has(instance.uuid));
  const others = state.list('instances').filter(({ owner }) => owner.node !== node.uuid);
  const stalled = survives ? [] : others.flatMap((other) => stallOf(state, other, node));
  return {
    node: node.name,
    quorum: { survives, voters, voters_left },
    ...(cause !== null && { quorum_reason: cause }),
    restarted: moves.map((move) => ({
      name: move.instance.name,
      to: move.to.name,
      warning: warningOf(input, node, move),
    })),
    checks: [...new Map(moves.map(({ to }) => [to.uuid, to.name]))].map(([uuid, name]) => ({
      node: name,
      age_s: startChecksAge(input.live.get(uuid)),
    })),
    stay_down: outlook.running.flatMap(({ name, uuid }) => {
      const reason = reasons.get(uuid);
      return reason ? [{ name, reason }] : [];
    }),
    stopped: state
      .find('instances', `owner ${node.uuid}`)
      .filter(({ admin_state, forthcoming }) => admin_state !== 'up' && !forthcoming)
      .map(({ name }) => name),
    lose_replica: others
      .filter((other) => disksOf(state, other).some(({ mirror }) => mirror?.nodes.includes(node.uuid)))
      .map(({ name }) => name),
    ...(stalled.length > 0 && { stalled }),
  };
}

function warningOf({ state, live }: PredictionView, failed: Node, move: EvacuationMove): string | null {
  const { to } = move;
  const instance = state.get('instances', move.instance.uuid);
  const report = live.get(to.uuid);
  const problem = currentProblems(state, report).find(
    ({ avoid, unmet, cuts_off, peer }) => avoid && !unmet && !cuts_off && peer !== failed.uuid,
  );
  const devices = instance ? claimsOf(clusterOf(state), instance).filter(isOptional) : [];
  const warnings = [
    instance && lastResortWarning(state, instance),
    move.warning,
    problem && `node ${to.name} ${problem.text}`,
    ...devices.map((claim) => `it runs without its ${claimText(claim)} unless ${to.name} has a free one`),
    startChecksAge(report) === null && `it is not known whether ${to.name} can start it`,
  ];
  return warnings.filter(Boolean).join('; ') || null;
}

/**
 * Describes how the loss of the quorum affects a guest on another node. Without a leader, a failed replica
 * cannot be dropped, so writes wait for it.
 */
function stallOf(state: StateView, instance: Instance, failed: Node): NonNullable<WhatIf['stalled']> {
  const { name, admin_state, forthcoming, guarded } = instance;
  if (admin_state !== 'up' || forthcoming) return [];
  if (guarded && !state.get('meta', meta_key)?.disarmed)
    return [{ name, reason: 'it is HA-managed, so it pauses until the cluster has a quorum again' }];
  if (!nodesInSync(disksOf(state, instance))?.has(failed.uuid)) return [];
  const reason = `it cannot write without its replica on ${failed.name}, and waits until that node is back or you run "skein cluster recover"`;
  return [{ name, reason }];
}

function forecastOf(state: StateView, node: Node, outlook: Outlook, plan: FailoverPlan): FailureForecast {
  const { quorum, running, left_down } = outlook;
  const unreachable = plan.moves.flatMap(({ instance, to }): Shortfall[] => {
    const reason = whyUnreachable(quorum, to);
    return reason === null
      ? []
      : [{ instance, cause: 'paths', text: `${instance.name} would stay down: ${reason}` }];
  });
  const all = new Map([...(plan.shortfalls ?? []), ...unreachable].map((one) => [one.instance.uuid, one]));
  // An administrator sets auto_balance=false on an instance for which no capacity is to be kept.
  const waived = running.filter(
    (one) => all.has(one.uuid) && !fillBeParams(clusterOf(state), one).auto_balance,
  );
  const unprotected = running.flatMap((instance) => {
    const { name, uuid } = instance;
    const reason = left_down.get(uuid);
    if (reason !== undefined) return [{ name, text: `${name} would stay down: ${reason}` }];
    return waived.includes(instance) ? [{ name, text: all.get(uuid)!.text, is_waived: true }] : [];
  });
  for (const { uuid } of waived) all.delete(uuid);
  return {
    node: node.name,
    quorum: { survives: quorum.survives, reason: quorum.reason },
    shortfalls: [...all.values()],
    unprotected,
  };
}

/** Returns the prediction for the failure of each of these nodes, except those that are already down. */
export async function forecastFailures(
  view: PredictionView,
  nodes: readonly Node[],
  place: (asks: readonly FailoverAsk[]) => Promise<readonly FailoverPlan[]>,
): Promise<readonly FailureForecast[]> {
  const outlookOf = outlooks(view);
  const judged = nodes
    .filter((node) => !node.offline && !isLost(node))
    .map((node) => ({ node, outlook: outlookOf([node]) }));
  const plans = await place(judged.map(({ node, outlook }) => failoverAsk(view, node, outlook)));
  return judged.map(({ node, outlook }, at) => forecastOf(view.state, node, outlook, plans[at]!));
}
