/**
 * Waits for the first reports of nodes. A new leader does not know the capacity and capabilities of any node
 * yet, and no leader knows those of a node that has just joined.
 */
import { horizonMs } from '../../config/ha/failover-timeout.ts';
import { haParams } from '../../config/ha/ha-settings.ts';
import type { Node } from '../../config/model.ts';
import type { RunContext } from '../engine/op-context.ts';
import { OpError } from '../types.ts';

/**
 * How long to wait for the reports. Nodes send them with each lease renewal (heartbeat), and this allows for
 * several renewals.
 */
const timeout_ms = 5_000;

/**
 * Waits a few seconds at most until this leader has a report from every node.
 * @param nodes Returns the UUIDs of the nodes. It is called for each check.
 */
export async function awaitNodeReports(
  ctx: Pick<RunContext, 'until' | 'ports'>,
  nodes: () => readonly string[],
): Promise<void> {
  await ctx.until(() => nodes().every((uuid) => ctx.ports.live(uuid) !== undefined), timeout_ms);
}

/**
 * Waits for the reports of nodes without which the job would fail. One of them may be the former leader,
 * whose agent is restarting, so each gets as long as it may be silent before it is declared lost.
 */
export async function awaitNeededReports(
  ctx: Pick<RunContext, 'until' | 'ports' | 'state'>,
  nodes: readonly string[],
): Promise<void> {
  const { ports, state } = ctx;
  const ha = haParams(state);
  function isKnown(uuid: string): boolean {
    const evidence = ports.evidence(uuid);
    // A plan that was made before a new boot is recorded would name the former boot. Its change of owner
    // would then be refused, after the guest has been stopped.
    return evidence === null ? ports.live(uuid) !== undefined : evidence.kind !== 'boot';
  }
  await ctx.until(() => nodes.every(isKnown), Math.max(timeout_ms, horizonMs(ha, ha)), 'a heartbeat');
}

/**
 * Requires a report from the node, because a guest may only go to a node whose free capacity is known.
 * @throws OpError
 */
export async function needHeard(
  ctx: Pick<RunContext, 'until' | 'ports' | 'state'>,
  { uuid, name }: Pick<Node, 'uuid' | 'name'>,
): Promise<void> {
  await awaitNeededReports(ctx, [uuid]);
  if (ctx.ports.live(uuid) === undefined)
    throw new OpError('OpPrereqError', `no recent heartbeat from node ${name}; try again`, 'wrong_state');
}
