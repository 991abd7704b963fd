/**
 * Waits for the first reports of nodes. A new leader does not know the capacity and capabilities of any node
 * yet, and no leader knows those of a node that has just joined.
 */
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
 * Requires a report from the node, because a guest may only go to a node whose free capacity is known.
 * @throws OpError
 */
export async function needHeard(
  ctx: Pick<RunContext, 'until' | 'ports'>,
  { uuid, name }: Pick<Node, 'uuid' | 'name'>,
): Promise<void> {
  await awaitNodeReports(ctx, () => [uuid]);
  if (ctx.ports.live(uuid) === undefined)
    throw new OpError('OpPrereqError', `no recent heartbeat from node ${name}; try again`, 'wrong_state');
}
