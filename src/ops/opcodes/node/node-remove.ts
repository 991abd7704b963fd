/**
 * Removes a node from the cluster. It first leaves the Raft group, so that it no longer votes or counts
 * towards the quorum. It is then removed from the configuration, so that the other nodes refuse its
 * connections. A node cannot be removed while it owns an instance, or while it is unreachable but not yet
 * proven lost. Data that only this node has must be given up explicitly.
 */

import { type HoldingKind, holding_kinds } from '../../../config/copies/node-holdings.ts';
import { for_preview, permitted } from '../../../config/copies/permitted.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import { loggedLease } from '../../../config/ha/fencing.ts';
import { levelHas } from '../../../config/levels.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { commitIfAny } from '../../engine/optional-steps.ts';
import { consensusOutcome, messageOf } from '../../engine/session.ts';
import { nodeHooks } from '../../hooks/declare-hooks.ts';
import { removedNode } from '../../hooks/hook-subjects.ts';
import { listOf, oneOf, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  cluster_shared,
  clusterOf,
  findNode,
  needNode,
  node_ref,
  nodeLock,
  refOf,
} from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import { forgetTargets, type Handover, handOverImages, permitRemoval, planCopies } from './node-copies.ts';

const parse = parser({
  ...node_ref,
  /** The kinds of data that may be lost with the node. */
  give_up: optional(listOf(oneOf(...holding_kinds), holding_kinds.length), []),
});

interface RemoveParams {
  readonly node: string;
  readonly give_up: readonly HoldingKind[];
}

interface Plan {
  readonly uuid: string;
  readonly member: number;
  /** What the Raft log is told, which checks it from feature level 7 on. */
  readonly give_up?: readonly HoldingKind[];
  readonly handovers?: readonly Handover[];
}

const removalOf = (ctx: RunContext, { uuid, give_up }: Omit<Plan, 'member'>) =>
  ({ type: 'node-remove', time: ctx.wall(), uuid, ...(give_up && { give_up }) }) as const;

/**
 * The removal is retried, because another Raft membership change may be in progress. The delay doubles from
 * 500 ms to 8 s, which is about 30 s in total.
 */
const member_tries = 8;

export const nodeRemove: Opcode<RemoveParams> = {
  id: 'OP_NODE_REMOVE',
  version: 1,
  rights: 'cluster',
  hooks: nodeHooks('node-remove', { subject: removedNode, pre: 'nodes', post: 'nodes', ends_node: true }),
  parse(input) {
    const { node_name, node_uuid, give_up } = parse(input);
    return { node: refOf('node_name', node_name, node_uuid), give_up };
  },
  summary: (given) => summary('OP_NODE_REMOVE', given.node),
  locks: (given, state) => [cluster_shared, nodeLock(findNode(state, given.node)?.uuid ?? given.node, true)],
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', async () => {
      await awaitHeartbeat(ctx, given.node);
      return makePlan(ctx, given);
    });
    await handOverImages(ctx, plan.uuid, plan.handovers ?? []);
    // A node that has left the Raft group cannot go back, so the hosts are asked before that.
    const permit = await permitRemoval(ctx, plan.uuid, given.give_up);
    ctx.checkCanceled();
    ctx.pointOfNoReturn();
    await ctx.learn('remove-member', () => removeMember(ctx, plan.member));
    await ctx.commit('remove', [permitted(permit, removalOf(ctx, plan))]);
    await commitIfAny(ctx, 'forget-targets', () => forgetTargets(ctx, plan.uuid));
    return null;
  },
};

/**
 * Waits up to one lease period for a heartbeat, because a new leader has no reports yet and would consider
 * the node unreachable.
 */
async function awaitHeartbeat(ctx: RunContext, ref: string): Promise<void> {
  const { uuid } = needNode(ctx.state, ref);
  const { lease_ms } = clusterOf(ctx.state).ha;
  await ctx.until(
    () => ctx.ports.live(uuid) !== undefined || ctx.ports.evidence(uuid) !== null,
    lease_ms,
    `a heartbeat from node ${ref}`,
  );
}

function makePlan(ctx: RunContext, { node: ref, give_up }: RemoveParams): Plan {
  const node = needNode(ctx.state, ref);
  const refuse = (message: string): never => {
    throw new OpError('OpPrereqError', `node ${node.name} ${message}`, 'wrong_state');
  };
  const owned = ctx.state.find('instances', `owner ${node.uuid}`);
  if (owned.length > 0)
    refuse(
      `still has ${counted(owned.length, 'instance')} (${owned
        .slice(0, 5)
        .map((each) => each.name)
        .join(', ')}); move or remove them first`,
    );
  const kept = ctx.state
    .find('disks', `copy ${node.uuid}`)
    .map((disk) => ctx.state.get('instances', disk.instance)?.name ?? disk.instance);
  if (kept.length > 0)
    refuse(
      `holds secondary replicas (${[...new Set(kept)].slice(0, 5).join(', ')}); move them first: skein node evacuate --secondary-only ${node.name}`,
    );
  const others = ctx.state.list('nodes').filter((each) => each.uuid !== node.uuid);
  if (others.length === 0) refuse('is the only node; to remove the whole cluster: skein cluster destroy');
  if (node.master_candidate && !others.some((each) => each.master_candidate)) {
    refuse(
      'is the last master candidate; promote another node first: skein node modify --master-candidate yes NODE',
    );
  }
  const { ha } = clusterOf(ctx.state);
  const age_ms = ctx.ports.live(node.uuid)?.age_ms ?? Number.POSITIVE_INFINITY;
  if (age_ms > ha.lease_ms && ctx.ports.evidence(node.uuid) === null) {
    refuse(
      `is unreachable, but the failover timeout has not passed yet; try again in ${Math.ceil(horizonMs(ha, loggedLease(ha, node)) / 1000)} s`,
    );
  }
  const handovers = planCopies(ctx, node, give_up);
  const is_checked = levelHas(
    clusterOf(ctx.state).feature_level,
    'the protection of the copies on a node that leaves',
  );
  // Any other refusal of the Raft log must come before the node leaves the Raft group.
  const foreseen = { uuid: node.uuid, ...(is_checked && { give_up: holding_kinds }) };
  refuseEarly(ctx, permitted(for_preview, removalOf(ctx, foreseen)));
  return {
    uuid: node.uuid,
    member: node.member,
    ...(is_checked && give_up.length > 0 && { give_up }),
    ...(handovers.length > 0 && { handovers }),
  };
}

/**
 * Removes the node from the Raft group. It is not an error if it has already left, so a new leader can safely
 * repeat this.
 */
async function removeMember(ctx: RunContext, member: number): Promise<null> {
  for (let attempt = 1; ; attempt++) {
    try {
      await ctx.ports.removeMember(member);
      return null;
    } catch (error) {
      // If the leadership is lost or uncertain, the error is passed on to the job engine.
      if (consensusOutcome(error) === 'unknown' || attempt >= member_tries) throw error;
      await ctx.log(`could not remove Raft member ${member} yet: ${messageOf(error)}`, 'warning');
      await ctx.pause(backoffDelay(250, 8_000, attempt));
    }
  }
}
