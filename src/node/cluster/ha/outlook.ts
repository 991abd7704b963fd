/**
 * Pure functions that predict the effects of a node failure as far as that is possible without placement:
 * whether the quorum survives, and which guests repair would try to move. They are
 * the first step of every failure prediction.
 */
import { tiedDevice } from '../../../config/devices/pools.ts';
import { lastResort } from '../../../config/ha/last-resort.ts';
import { outlivesItsHost } from '../../../config/ha/protected.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { whyUnusable } from '../../../ops/planning/pick-node.ts';
import type { FailoverAsk } from '../../../placement/allocate/failover-plans.ts';
import { inRepairOrder } from './decide.ts';
import { disksOf, type SupposedView, whyNoFailover } from './no-failover.ts';
import type { Hindrance } from './planner/symptom.ts';
import { type QuorumOutlook, type QuorumView, quorumOutlooks } from './quorum-outlook.ts';

export interface PredictionView extends QuorumView, SupposedView {}

export interface Outlook {
  readonly quorum: QuorumOutlook;
  /** The instances of the failed nodes that are meant to run. */
  readonly running: readonly Instance[];
  /** For each instance that repair would not try to move, the reason, by instance UUID. */
  readonly left_down: ReadonlyMap<string, string>;
}

/** Returns a function that tells why repair would not try to move an instance of the failed nodes. */
export function whyLeftDown(
  view: PredictionView,
  failed: readonly Node[],
  has_quorum: boolean,
): (instance: Instance) => Hindrance | null {
  const { state } = view;
  const askPlanner = whyNoFailover(view, failed);
  return (instance) => {
    // Without a leader, the planner would not run.
    if (outlivesItsHost(instance, disksOf(state, instance)) && !tiedDevice(instance)) {
      if (state.count('nodes') === 1)
        return { cause: 'too-few-hosts', text: 'the cluster has no other node' };
      if (!has_quorum) return { cause: 'quorum', text: 'the cluster would have no quorum' };
    }
    const hindrance = askPlanner(instance);
    // Placement finds that too, and reports it as a lack of redundancy.
    return hindrance?.cause === 'no-target' ? null : hindrance;
  };
}

export function outlooks(view: PredictionView): (failed: readonly Node[]) => Outlook {
  const { state } = view;
  const quorumWithout = quorumOutlooks(view);
  return (failed) => {
    const quorum = quorumWithout(failed);
    const running = failed
      .flatMap(({ uuid }) => state.find('instances', `owner ${uuid}`))
      .filter(({ admin_state, forthcoming }) => admin_state === 'up' && !forthcoming)
      .sort(inRepairOrder);
    const left_down = new Map<string, string>();
    const whyDown = whyLeftDown(view, failed, quorum.survives);
    for (const instance of running) {
      const reason = whyDown(instance);
      if (reason !== null) left_down.set(instance.uuid, reason.text);
    }
    return { quorum, running, left_down };
  };
}

/** Builds the placement request that simulates the failure of one node. */
export function failoverAsk({ state }: QuorumView, node: Node, outlook: Outlook): FailoverAsk {
  const movable = outlook.running.filter(({ uuid }) => !outlook.left_down.has(uuid));
  return {
    node: node.uuid,
    only: movable.map(({ uuid }) => uuid),
    last_resorts: movable.filter((one) => lastResortWarning(state, one) !== null).map(({ uuid }) => uuid),
    is_doubtful: outlook.quorum.cut_off.size > 0,
  };
}

/**
 * Returns why the leader might not reach the target node, or null. Job steps are not relayed through other
 * nodes, so a failover to such a node would never finish.
 */
export function whyUnreachable(
  { cut_off }: QuorumOutlook,
  target: Pick<Node, 'name' | 'uuid'>,
): string | null {
  const leader = cut_off.get(target.uuid);
  if (leader === undefined) return null;
  return `its target ${target.name} has no connection to ${leader}, which may be the leader then`;
}

/**
 * Returns a warning if the instance would go to a secondary node that placement normally avoids, such as a
 * degraded one, and otherwise null.
 */
export function lastResortWarning(state: QuorumView['state'], instance: Instance): string | null {
  const uuid = disksOf(state, instance)[0]?.mirror?.nodes.find((one) => one !== instance.owner.node);
  const secondary = state.get('nodes', uuid ?? '');
  if (secondary?.ailing !== undefined && whyUnusable(secondary).length === 0)
    return `node ${secondary.name} is degraded, but no other node has a replica that is in sync`;
  return lastResort(state, instance, null)?.warning ?? null;
}
