/**
 * Predicts what automatic repair would do if a node failed now. The rules are those of decide.ts, and the targets come
 * from the placement that a failover uses, in the order in which repair submits its jobs.
 */
import type { StateView } from '../../../config/api.ts';
import { lastResort } from '../../../config/ha/last-resort.ts';
import { outlivesItsHost } from '../../../config/ha/protected.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { currentProblems, startChecksAge } from '../../../ops/planning/obstacles.ts';
import { whyUnusable } from '../../../ops/planning/pick-node.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { EvacuationPlan } from '../../../placement/allocate/evacuation-plan.ts';
import type { WhatIf } from '../../services/api/plan-types.ts';
import { inRepairOrder } from './decide.ts';
import { disksOf, shouldFailOver, whyHeldBack } from './no-failover.ts';

export interface WhatIfInput {
  readonly state: StateView;
  /** The member numbers of the voters. */
  readonly voters: readonly number[];
  readonly wall_s: number;
  readonly live: ReadonlyMap<string, LiveNode>;
  /** Places these instances, in this order, in a cluster in which the node is down. */
  place(instance_uuids: readonly string[], last_resorts: readonly string[]): Promise<EvacuationPlan>;
}

const isUp = ({ health }: Node): boolean => health === 'member' || health === 'returning';

export async function whatIfNodeFails(input: WhatIfInput, node: Node): Promise<WhatIf> {
  const { state, voters } = input;
  const left = state
    .list('nodes')
    .filter((other) => other.uuid !== node.uuid && voters.includes(other.member) && isUp(other)).length;
  const quorum = { survives: left > voters.length / 2, voters: voters.length, voters_left: left };
  const owned = state.find('instances', `owner ${node.uuid}`).filter(({ forthcoming }) => !forthcoming);
  const running = owned.filter(({ admin_state }) => admin_state === 'up').sort(inRepairOrder);
  const reasons = new Map(
    running.map((instance) => [instance.uuid, whyNoFailover(input, node, instance, quorum.survives)]),
  );
  const movable = running.filter(({ uuid }) => !reasons.get(uuid));
  const last_resorts = new Map(movable.map((one) => [one.uuid, lastResortWarning(state, one)]));
  const uuids = [...last_resorts.keys()];
  const plan = await input.place(
    uuids,
    uuids.filter((uuid) => last_resorts.get(uuid) !== null),
  );
  for (const { instance, reason } of plan.stuck) reasons.set(instance.uuid, `no node can take it: ${reason}`);
  const ageOn = (uuid: string): number | null => startChecksAge(input.live.get(uuid));
  return {
    node: node.name,
    quorum,
    restarted: plan.moves.map(({ instance, to, warning }) => {
      const unknown = ageOn(to.uuid) === null && `it is not known whether ${to.name} can start it`;
      const problem = currentProblems(state, input.live.get(to.uuid)).find(
        ({ avoid, unmet, cuts_off }) => avoid && !unmet && !cuts_off,
      );
      const warnings = [
        last_resorts.get(instance.uuid),
        warning,
        problem && `node ${to.name} ${problem.text}`,
        unknown,
      ].filter(Boolean);
      return { name: instance.name, to: to.name, warning: warnings.join('; ') || null };
    }),
    checks: [...new Map(plan.moves.map(({ to }) => [to.uuid, to.name]))].map(([uuid, name]) => ({
      node: name,
      age_s: ageOn(uuid),
    })),
    stay_down: running.flatMap(({ name, uuid }) => {
      const reason = reasons.get(uuid);
      return reason ? [{ name, reason }] : [];
    }),
    stopped: owned.filter(({ admin_state }) => admin_state !== 'up').map(({ name }) => name),
    lose_replica: state
      .list('instances')
      .filter(({ owner }) => owner.node !== node.uuid)
      .filter((other) => disksOf(state, other).some(({ mirror }) => mirror?.nodes.includes(node.uuid)))
      .map(({ name }) => name),
  };
}

/** Returns why the instance would stay down, or null if repair would try to start it elsewhere. */
function whyNoFailover(
  { state, wall_s }: WhatIfInput,
  node: Node,
  instance: Instance,
  has_quorum: boolean,
): string | null {
  if (!outlivesItsHost(instance, disksOf(state, instance)))
    return `its disks (${instance.disk_template}) exist only on ${node.name}`;
  if (!has_quorum) return 'the cluster would have no quorum';
  if (!shouldFailOver(state, instance, node, wall_s))
    return 'its repair policy, DRBD protocol or hypervisor does not allow automatic failover';
  return whyHeldBack(state, instance, node, wall_s);
}

/**
 * Returns a warning if the instance would go to a secondary node that placement normally avoids, and otherwise null.
 */
function lastResortWarning(state: StateView, instance: Instance): string | null {
  const uuid = disksOf(state, instance)[0]?.mirror?.nodes.find((one) => one !== instance.owner.node);
  const secondary = state.get('nodes', uuid ?? '');
  if (secondary?.ailing !== undefined && whyUnusable(secondary).length === 0)
    return `node ${secondary.name} is degraded, but no other node has a replica that is in sync`;
  return lastResort(state, instance, null)?.warning ?? null;
}
