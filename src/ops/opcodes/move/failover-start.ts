/**
 * Starts a guest after a failover, and on another node if that fails (docs/internals/fencing.md, "Failed
 * starts").
 *
 * Each further attempt is a failover of its own. A recorded stop on the node whose start failed proves that
 * the guest does not run there. The instance then changes its owner under a new epoch (ownership counter),
 * and the state machine refuses a node whose replica of a mirrored disk is not in sync. If that stop fails or
 * the node is lost, the instance stays where it is and is left to automatic repair.
 */

import { waitsForHost } from '../../../config/ha/planned-shutdown.ts';
import { isProtected, nodesInSync } from '../../../config/ha/protected.ts';
import type { Owner } from '../../../config/model.ts';
import { infoOf } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { replanStep } from '../../planning/choices.ts';
import { chooseFreeNode, lockedByOthers } from '../../planning/opportunistic.ts';
import { pickTarget } from '../../planning/pick-node.ts';
import { OpError } from '../../types.ts';
import { clusterOf, groupOfNode, type InstanceFacts, needInstance } from '../common/lookup.ts';
import {
  cannotTake,
  joinProblems,
  most_targets,
  type Needs,
  needsOn,
  type PassedOver,
  problemsOn,
  type Target,
} from './target-check.ts';

/**
 * If three nodes cannot start a guest, the guest itself is most likely at fault. Returning to the former node
 * is allowed beyond this limit.
 */
const max_starts = 3;

/**
 * The cluster feature level from which further nodes are tried. A node with an older release may still launch
 * a guest after its start has failed, so a stop on that node proves nothing.
 */
const late_start_guard_level = 3;

export interface Arrival {
  /** The facts about the instance before the failover. */
  readonly facts: InstanceFacts;
  readonly target: Target;
  readonly epoch: number;
  readonly passed: PassedOver;
  /** True if this job stopped the guest on its former node, which shows that this node can run it. */
  readonly was_stopped: boolean;
  readonly by: 'repair' | 'named' | 'placement';
}

interface Next {
  /**
   * The instance for which the target was chosen. Placement needs it to account for the choice in other jobs.
   */
  readonly facts: Pick<InstanceFacts, 'uuid' | 'owner'>;
  readonly target: Target;
  readonly needs: Needs;
}

/**
 * Whether the instance's repair policy lets a repair choose another node for it. Call it inside `ctx.learn`.
 */
export function repairMayMove({ state, wall }: RunContext, uuid: string): boolean {
  const instance = needInstance(state, uuid);
  const { node } = instance.owner;
  const disks = instance.disks.flatMap((disk) => state.get('disks', disk) ?? []);
  const owner = state.get('nodes', node) ?? null;
  if (owner === null || owner.disarmed !== undefined || waitsForHost(instance, owner)) return false;
  return isProtected(clusterOf(state), instance, disks, groupOfNode(state, node), wall(), owner);
}

/**
 * @throws OpError if the guest could not start on any node, if it had to return to its former node, or if it
 * runs on another node than the one that the user named.
 */
export async function startSomewhere(ctx: RunContext, arrival: Arrival): Promise<void> {
  const { facts, by } = arrival;
  const passed = [...arrival.passed];
  const failures: string[] = [];
  let { target, epoch } = arrival;

  async function nextAble(): Promise<Target | null> {
    while (passed.length < most_targets + max_starts) {
      const may_go_on = failures.length < max_starts;
      const next = await ctx.learn(replanStep(passed.length), () =>
        pickNext(ctx, arrival, passed, may_go_on),
      );
      if (next.target === undefined) break;
      const problems = await problemsOn(ctx, `check-${passed.length}`, next.target.uuid, next.needs);
      if (problems.length === 0) return next.target;
      passed.push([next.target.uuid, `cannot take it: ${joinProblems(problems)}`]);
      await ctx.log(cannotTake(next.target.name, facts.name, problems).message, 'warning');
    }
    return null;
  }

  for (;;) {
    const step = failures.length === 0 ? 'start' : `start-${failures.length}`;
    const args = { instance: facts.uuid, epoch, hvparams: {}, paused: false };
    const started = await ctx.step(step, target.uuid, 'instance.start', args).catch(asOpError);
    if (!(started instanceof OpError)) break;
    failures.push(started.message);
    passed.push([target.uuid, 'could not start it']);
    const next = await nextAble();
    const moved = next && (await handOver(ctx, facts, target, epoch, next, failures.length).catch(asOpError));
    if (next === null || moved === null || moved instanceof OpError) {
      const why = [...failures, ...(moved instanceof OpError ? [moved.message] : [])].join('; ');
      const text = `instance ${facts.name} was moved to node ${target.name}, but did not start there: ${why}`;
      throw new OpError(started.kind, text, started.ecode, infoOf(started));
    }
    await ctx.log(
      `${started.message}; moving instance ${facts.name} to node ${next.name} (epoch ${moved})`,
      'warning',
    );
    target = next;
    epoch = moved;
  }
  const went_back = arrival.was_stopped && target.uuid === facts.owner.node;
  if (failures.length === 0 || (!went_back && by !== 'named')) return;
  throw new OpError(
    'OpExecError',
    `instance ${facts.name} did not start on node ${arrival.target.name}, and was restarted on node ${target.name} instead: ${failures.join('; ')}`,
    'environment_error',
  );
}

export function asOpError(error: unknown): OpError {
  if (error instanceof OpError) return error;
  throw error;
}

/**
 * Chooses the next node to try. If the user named the target, the former node is tried first, and otherwise
 * last. The result has no `target` if no node is left.
 */
async function pickNext(
  ctx: RunContext,
  { facts, was_stopped, by }: Arrival,
  passed: PassedOver,
  may_go_on: boolean,
): Promise<Next | { readonly target?: undefined }> {
  const { state } = ctx;
  if (clusterOf(state).feature_level < late_start_guard_level) return {};
  const source = facts.owner.node;
  const back = was_stopped && !passed.some(([node]) => node === source) ? wayBack(ctx, facts) : null;
  let target = back;
  const may_move = may_go_on && (by !== 'repair' || repairMayMove(ctx, facts.uuid));
  if (may_move && (back === null || by !== 'named')) {
    const left_out: PassedOver = was_stopped ? [...passed, [source, 'is the source node']] : passed;
    const picked = await chooseFreeNode(ctx, (taken) =>
      pickTarget(ctx, needInstance(state, facts.uuid), null, false, [...left_out, ...lockedByOthers(taken)]),
    ).catch(asOpError);
    if (!(picked instanceof OpError)) target = picked.node;
  }
  if (target === null) return {};
  const { uuid, name, boot } = target;
  // Memory is not checked again, because placement has counted it, or the guest used it on this node a moment
  // ago.
  const needs = needsOn(state, facts.uuid, uuid, Number.POSITIVE_INFINITY);
  const { owner } = needInstance(state, facts.uuid);
  return { facts: { uuid: facts.uuid, owner }, target: { uuid, name, boot }, needs };
}

/**
 * Returns the guest's former node if it is usable. A drained node is accepted, because running there is
 * better than being down.
 */
function wayBack({ state, ports }: RunContext, { uuid, owner }: InstanceFacts): Target | null {
  const node = state.get('nodes', owner.node);
  if (node === undefined || node.offline || node.returns !== undefined) return null;
  if (ports.live(node.uuid) === undefined || ports.evidence(node.uuid) !== null) return null;
  const copies = nodesInSync(
    needInstance(state, uuid).disks.flatMap((disk) => state.get('disks', disk) ?? []),
  );
  return copies === null || copies.has(node.uuid) ? node : null;
}

/**
 * Transfers the instance to the next node, and returns the new epoch.
 * @throws OpError unless the node `from` confirms that the guest does not run there.
 */
async function handOver(
  ctx: RunContext,
  { uuid, name, hypervisor }: InstanceFacts,
  from: Target,
  if_epoch: number,
  to: Target,
  nth: number,
): Promise<number> {
  const stop = { instance: uuid, name, hypervisor, timeout_ms: 0 };
  await ctx.step(`stop-${nth}`, from.uuid, 'instance.stop', stop);
  const text = `did not start on node ${from.name}, and was stopped there by job ${ctx.job}`;
  const [owner] = await ctx.commit(`owner-${nth}`, [
    {
      type: 'instance-owner',
      time: ctx.wall(),
      uuid,
      if_epoch,
      node: to.uuid,
      boot: to.boot,
      evidence: { kind: 'stopped', text },
    },
  ]);
  return (owner as Owner).epoch;
}
