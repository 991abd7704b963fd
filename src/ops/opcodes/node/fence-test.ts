/**
 * Tests that a node's watchdog really resets it (docs/internals/fencing.md, "Watchdog"). The node stops
 * sending keepalives to the watchdog, and after its next boot it reports how long the host kept running. The
 * test is refused for a node that owns an instance, holds a replica, or is the leader.
 */

import type { WatchdogTest } from '../../../config/model.ts';
import { seconds } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { integer, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, findNode, needNode, node_ref, nodeLock, refOf } from '../common/lookup.ts';

const parse = parser({ ...node_ref, patience: optional(integer(60, 86_400), 900) });

interface FenceTestParams {
  readonly node: string;
  /** How long the node may take to come back. */
  readonly patience_s: number;
}

const poll_ms = 1_000;
/** Once the node is back from its reboot, it has this long to report what ended its previous boot. */
const report_timeout_ms = 30_000;

export const fenceTest: Opcode<FenceTestParams> = {
  id: 'OP_NODE_FENCE_TEST',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { node_name, node_uuid, patience } = parse(input);
    return { node: refOf('node_name', node_name, node_uuid), patience_s: patience };
  },
  summary: (given) => summary('OP_NODE_FENCE_TEST', given.node),
  locks: (given, state) => [cluster_shared, nodeLock(findNode(state, given.node)?.uuid ?? given.node, true)],
  async run(ctx: RunContext, given) {
    const { uuid, name, boot } = await ctx.learn('node', () => findTarget(ctx, given.node));
    await ctx.log(`node ${name}: stopping the watchdog keepalives; the host should reset`);
    await ctx.step('fence-test', uuid, 'node.fence-test', { boot }, { tolerate_lost: true });
    const test = await ctx.learn('test', () => awaitTest(ctx, uuid, boot, given.patience_s * 1_000));
    if (test === null)
      throw new OpError(
        'OpExecError',
        `node ${name} did not come back within ${given.patience_s} s, or was not reset by its watchdog; it keeps using lease-based fencing without a watchdog`,
        'environment_error',
      );
    await ctx.log(
      `node ${name} was reset ${seconds(test.lived_ms)} after the last keepalive (watchdog timeout: ${seconds(test.timeout_ms)})`,
    );
    return test;
  },
};

function findTarget(ctx: RunContext, ref: string): { uuid: string; name: string; boot: number } {
  const { uuid, name, boot, watchdog } = needNode(ctx.state, ref);
  const refuse = (message: string): never => {
    throw new OpError('OpPrereqError', `node ${name} ${message}`, 'wrong_state');
  };
  if (watchdog === undefined || watchdog.identity === '')
    refuse('has no usable watchdog; for the reason, look for "keeper started" in journalctl -u skeind');
  const owned = ctx.state
    .list('instances')
    .filter(({ owner, migration }) => owner.node === uuid || migration?.node === uuid);
  if (owned.length > 0)
    refuse(
      `still has instance ${owned[0]!.name}${owned.length > 1 ? ` and ${owned.length - 1} more` : ''}, and the test resets the host; first run skein node evacuate ${name}`,
    );
  if (ctx.state.list('disks').some(({ mirror }) => mirror?.nodes.includes(uuid) === true))
    refuse(
      `holds secondary replicas, and the test resets the host; first run skein node evacuate --secondary-only ${name}`,
    );
  if (ctx.ports.leader() === uuid) refuse('is the leader; first run skein raft transfer');
  if (ctx.ports.live(uuid) === undefined) refuse('is unreachable');
  return { uuid, name, boot };
}

/**
 * Waits for the test result. Returns null if the node did not come back, or if something other than the
 * watchdog ended that boot.
 */
async function awaitTest(
  ctx: RunContext,
  uuid: string,
  boot: number,
  timeout_ms: number,
): Promise<WatchdogTest | null> {
  let back_ms = 0;
  for (let waited_ms = 0; waited_ms < timeout_ms && back_ms < report_timeout_ms; waited_ms += poll_ms) {
    const node = ctx.state.get('nodes', uuid);
    if (node === undefined) return null;
    if (node.watchdog?.test?.boot === boot) return node.watchdog.test;
    if (node.boot > boot) back_ms += poll_ms;
    await ctx.pause(poll_ms);
  }
  return null;
}
