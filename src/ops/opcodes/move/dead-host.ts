/**
 * Moves a stopped instance off a dead host, as the first part of its start or its removal. A start also moves
 * an instance whose primary replica is outdated. The plan and the change of primary node are those of a
 * failover without options. They therefore need the same proof that the guest no longer runs, and never use a
 * replica that is out of sync.
 */

import type { StateView } from '../../../config/api.ts';
import { outdatedReplicas } from '../../../config/disks/generations.ts';
import { soundNodeIn } from '../../../config/ha/good-replica.ts';
import { nodesInSync, outlivesItsHost } from '../../../config/ha/protected.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance, LockRequest, Node } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { nodesNotHeld } from '../../planning/opportunistic.ts';
import { whyUnusable } from '../../planning/pick-node.ts';
import { inTurn, toMove, toPower, toRemove } from '../../preview/intentions.ts';
import {
  clusterOf,
  diskLocks,
  findInstance,
  instanceLocks,
  isLost,
  moveLocks,
  needInstance,
  needNode,
} from '../common/lookup.ts';
import { changeOwner, instanceFailover, makePlan, type Plan } from './instance-failover.ts';
import { firstAble, needsOn, type PassedOver, problemsOn } from './target-check.ts';

const step = 'leave-host';

/**
 * Whether the feature level allows these steps. A leader of an earlier release could not resume a job that
 * has them.
 */
export const handlesDeadHosts = (state: StateView): boolean =>
  levelHas(clusterOf(state).feature_level, 'starting or removing an instance whose host is dead');

const disksOf = (state: StateView, { disks }: Instance) =>
  disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

/**
 * Returns the instance if it is stopped, its node is lost or offline, and its disks are not local. Running
 * instances are handled by automatic repair.
 */
function findStranded(state: StateView, ref: string): Instance | undefined {
  const instance = findInstance(state, ref);
  const node = instance && state.get('nodes', instance.owner.node);
  if (!node || !(isLost(node) || node.offline) || instance.forthcoming || instance.admin_state === 'up')
    return undefined;
  return handlesDeadHosts(state) && outlivesItsHost(instance, disksOf(state, instance))
    ? instance
    : undefined;
}

export function locksToLeave(state: StateView, ref: string): readonly LockRequest[] {
  if (findStranded(state, ref)) return moveLocks(state, ref, null);
  return hasOutdatedPrimary(state, ref) ? diskLocks(state, ref, false) : instanceLocks(state, ref);
}

/** Returns a node that can delete the instance's disks. Its free capacity does not matter. */
function heirOf(state: StateView, instance: Instance): Node | undefined {
  const holders = nodesInSync(disksOf(state, instance));
  const { group } = needNode(state, instance.owner.node);
  return state
    .list('nodes')
    .find((node) => whyUnusable(node).length === 0 && (holders?.has(node.uuid) ?? node.group === group));
}

type Purpose = 'start' | 'removal';

/** Whether the instance is stopped, and only its secondary replica is current. */
function hasOutdatedPrimary(state: StateView, ref: string): boolean {
  const instance = findInstance(state, ref);
  if (instance?.admin_state !== 'down') return false;
  return (
    outdatedReplicas(state, instance, instance.owner.node).length > 0 && soundNodeIn(state, instance) !== null
  );
}

function mustLeave({ state, ports, job }: RunContext, ref: string, purpose: Purpose): boolean {
  if (purpose === 'start' && hasOutdatedPrimary(state, ref)) return true;
  const instance = findStranded(state, ref);
  // A job that requested its locks before the host died does not hold the locks of the other nodes.
  if (instance === undefined || nodesNotHeld(state, job).length > 0) return false;
  const { node } = instance.owner;
  if (!isLost(needNode(state, node)) && ports.evidence(node, instance.uuid) === null) return false;
  return purpose === 'start' ? instance.admin_state === 'down' : heirOf(state, instance) !== undefined;
}

/**
 * Fails the instance over if it must leave its node, and otherwise records no step. If the rest of the opcode
 * fails, the instance stays stopped on its new node.
 */
export async function failOverIfStranded(ctx: RunContext, ref: string, purpose: Purpose): Promise<void> {
  const { state } = ctx;
  if (ctx.upcoming() === null ? !mustLeave(ctx, ref, purpose) : ctx.upcoming() !== step) return;
  const given = instanceFailover.parse({ OP_ID: instanceFailover.id, instance_name: ref });
  async function choose(passed: PassedOver): Promise<Plan & { readonly outdated?: true }> {
    const heir = purpose === 'removal' && heirOf(state, needInstance(state, ref));
    const plan = await makePlan(ctx, { ...given, ...(heir && { heir }) }, passed);
    if (purpose === 'removal') return plan;
    const needs = needsOn(state, plan.facts.uuid, plan.target.uuid);
    return { ...plan, needs, ...(hasOutdatedPrimary(state, ref) && { outdated: true }) };
  }
  const { plan } = await firstAble(
    ctx,
    await ctx.learn(step, () => choose([])),
    async ({ target, needs }, check) => (needs ? problemsOn(ctx, check, target.uuid, needs) : []),
    choose,
  );
  const { facts, target, warning } = plan;
  ctx.foretell({ target: target.uuid });
  const then = purpose === 'removal' ? toRemove(facts.uuid) : toPower(facts.uuid, 'start');
  ctx.intend(inTurn(toMove(facts.uuid, target.uuid, false), then));
  if (warning) await ctx.log(warning, 'warning');
  await changeOwner(ctx, plan, given);
  await ctx.log(
    `node ${facts.node_name} ${plan.outdated ? 'has an outdated replica' : 'is down'}, so instance ${facts.name} now belongs to node ${target.name}`,
  );
}
