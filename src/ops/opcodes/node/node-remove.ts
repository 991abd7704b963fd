/**
 * Removes a node from the cluster. It first leaves the Raft group, so that it no longer votes or counts
 * towards the quorum. It is then removed from the configuration, so that the other nodes refuse its
 * connections. A node cannot be removed while it owns an instance, or while it is unreachable but not yet
 * proven lost.
 */

import { asAsked } from '../../../config/copies/permitted.ts';
import { detachedInTheWay } from '../../../config/disks/apply-detached.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import { loggedLease } from '../../../config/ha/fencing.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { consensusOutcome, messageOf } from '../../engine/session.ts';
import { nodeHooks } from '../../hooks/declare-hooks.ts';
import { removedNode } from '../../hooks/hook-subjects.ts';
import { parser } from '../../params.ts';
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

const parse = parser({ ...node_ref });
/**
 * The removal is retried, because another Raft membership change may be in progress. The delay doubles from
 * 500 ms to 8 s, which is about 30 s in total.
 */
const member_tries = 8;

export const nodeRemove: Opcode<{ readonly node: string }> = {
  id: 'OP_NODE_REMOVE',
  version: 1,
  rights: 'cluster',
  hooks: nodeHooks('node-remove', { subject: removedNode, pre: 'nodes', post: 'nodes', ends_node: true }),
  parse(input) {
    const { node_name, node_uuid } = parse(input);
    return { node: refOf('node_name', node_name, node_uuid) };
  },
  summary: (given) => summary('OP_NODE_REMOVE', given.node),
  locks: (given, state) => [cluster_shared, nodeLock(findNode(state, given.node)?.uuid ?? given.node, true)],
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', async () => {
      await awaitHeartbeat(ctx, given.node);
      return makePlan(ctx, given.node);
    });
    ctx.checkCanceled();
    ctx.pointOfNoReturn();
    await ctx.learn('remove-member', () => removeMember(ctx, plan.member));
    await ctx.commit('remove', [asAsked({ type: 'node-remove', time: ctx.wall(), uuid: plan.uuid })]);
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

function makePlan(ctx: RunContext, ref: string): { uuid: string; member: number } {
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
  const [detached] = ctx.state.find('disks', `detached ${node.uuid}`);
  if (detached !== undefined) refuse(`has ${detachedInTheWay(detached)}`);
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
  return { uuid: node.uuid, member: node.member };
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
