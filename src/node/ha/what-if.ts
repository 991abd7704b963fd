/**
 * Predicts what automatic repair would do if a node failed now. The rules are those of decide.ts, and the targets come
 * from the placement that a failover uses, in the order in which repair submits its jobs.
 */
import type { StateView } from '../../config/api.ts';
import { lastResort } from '../../config/ha/last-resort.ts';
import { waitsForHost } from '../../config/ha/planned-shutdown.ts';
import { isProtected, nodesInSync, outlivesItsHost } from '../../config/ha/protected.ts';
import { isWatcherPaused } from '../../config/ha/watcher-pause.ts';
import { meta_key } from '../../config/keys.ts';
import type { Disk, Instance, Node } from '../../config/model.ts';
import { clusterOf } from '../../ops/opcodes/common/lookup.ts';
import type { EvacuationPlan } from '../../placement/allocate/evacuation-plan.ts';
import type { WhatIf } from '../api/plan-types.ts';
import { inRepairOrder } from './decide.ts';

export interface WhatIfInput {
  readonly state: StateView;
  /** The member numbers of the voters. */
  readonly voters: readonly number[];
  readonly wall_s: number;
  /** Places these instances, in this order, in a cluster in which the node is down. */
  place(instance_uuids: readonly string[]): Promise<EvacuationPlan>;
}

const isUp = ({ health }: Node): boolean => health === 'member' || health === 'returning';
const disksOf = (state: StateView, { disks }: Instance): readonly Disk[] =>
  disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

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
  const last_resorts = movable.flatMap((instance) => {
    const found = lastResort(state, instance, null);
    return found ? { name: instance.name, to: found.node.name, warning: found.warning } : [];
  });
  const placed = movable.filter(({ name }) => !last_resorts.some((other) => other.name === name));
  const plan = await input.place(placed.map(({ uuid }) => uuid));
  for (const { instance, reason } of plan.stuck) reasons.set(instance.uuid, `no node can take it: ${reason}`);
  return {
    node: node.name,
    quorum,
    restarted: [
      ...plan.moves.map(({ instance, to, warning }) => ({ name: instance.name, to: to.name, warning })),
      ...last_resorts,
    ],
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

/** null if repair would try to start the instance elsewhere. */
function whyNoFailover(
  { state, wall_s }: WhatIfInput,
  node: Node,
  instance: Instance,
  has_quorum: boolean,
): string | null {
  const cluster = clusterOf(state);
  const disks = disksOf(state, instance);
  const group = state.get('groups', node.group) ?? null;
  if (!outlivesItsHost(instance, disks))
    return `its disks (${instance.disk_template}) exist only on ${node.name}`;
  if (!has_quorum) return 'the cluster would have no quorum';
  if (!isProtected(cluster, instance, disks, group, wall_s, node))
    return 'its repair policy, DRBD protocol or hypervisor does not allow automatic failover';
  if (!instance.guarded) return 'it was not HA-managed when it was started; reboot or migrate it';
  if (waitsForHost(instance, node))
    return `${node.name} is shutting down, and the instance waits for its return`;
  if (nodesInSync(disks)?.size === 1) return 'it has no secondary replica that is in sync';
  if (state.get('meta', meta_key)?.disarmed || node.disarmed !== undefined) return 'HA is disarmed';
  return isWatcherPaused(cluster.tags, wall_s) ? 'the watcher is paused' : null;
}
