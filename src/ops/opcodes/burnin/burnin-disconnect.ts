/**
 * A step of a burn-in (a test of the cluster) that makes a node drop its connections to the other nodes for a
 * little longer than the failover timeout. Nothing else is simulated: its lease expires, its supervisor
 * process stops (fences) its guests, and the leader fails them over. The host is not reset, because it may
 * run other services, and because a host that boots quickly would get its guests back without a failover.
 */

import { otherUse } from '../../../config/burnin/other-use.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import { loggedLease } from '../../../config/ha/fencing.ts';
import { seconds } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { troubleOf } from '../../maintenance/trouble.ts';
import { name, parser } from '../../params.ts';
import { needUsableNode } from '../../planning/pick-node.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, clusterOf, findNode, needNode, nodeLock } from '../common/lookup.ts';
import { needBurninLevel, run_uuid, wrongState } from './runs.ts';

const parse = parser({ run: run_uuid, node_name: name });

type DisconnectParams = ReturnType<typeof parse>;

/** The node answers the step before it disconnects. */
const delay_ms = 1_000;
/** The leader has this long to move the guests after the failover timeout. */
const repair_ms = 15_000;

function makePlan({ state, ports }: RunContext, { run, node_name }: DisconnectParams) {
  needBurninLevel(state);
  const node = needUsableNode(needNode(state, node_name));
  const voters = new Set(ports.voters());
  if (voters.has(node.member) && voters.size < 3)
    throw wrongState(`the cluster would lose its quorum without node ${node.name}`);
  const trouble = troubleOf(state, ports.live);
  if (trouble !== null) throw wrongState(`node ${node.name} cannot be disconnected while ${trouble}`);
  const absent = state.list('nodes').find(({ member, offline }) => offline && voters.has(member));
  if (absent)
    throw wrongState(`node ${node.name} cannot be disconnected while the voter ${absent.name} is offline`);
  const use = otherUse(state, node.uuid, run);
  if (use !== null)
    throw wrongState(`node ${node.name} has ${use}; first run skein node evacuate ${node.name}`);
  if (ports.leader() === node.uuid)
    throw wrongState(`node ${node.name} is the leader; first run skein raft transfer`);
  const { ha } = clusterOf(state);
  return { uuid: node.uuid, name: node.name, duration_ms: horizonMs(ha, loggedLease(ha, node)) + repair_ms };
}

export const burninDisconnect: Opcode<DisconnectParams> = {
  id: 'OP_BURNIN_DISCONNECT',
  version: 1,
  rights: 'internal',
  parse,
  summary: ({ node_name }) => summary('OP_BURNIN_DISCONNECT', node_name),
  locks: ({ node_name }, state) => [
    cluster_shared,
    nodeLock(findNode(state, node_name)?.uuid ?? node_name, true),
  ],
  async run(ctx: RunContext, given) {
    const { uuid, name, duration_ms } = await ctx.learn('node', () => makePlan(ctx, given));
    await ctx.step('disconnect', uuid, 'burnin.disconnect', { run: given.run, delay_ms, duration_ms });
    await ctx.log(`node ${name} disconnects for ${seconds(duration_ms)}`);
    // The job keeps the node lock during this wait, so that no other guest starts on the node before it has
    // disconnected.
    await ctx.sleep('disconnected', 2 * delay_ms);
    return { duration_ms };
  },
};
