/**
 * A leader that has just begun, or has just let a node in, knows nothing yet of what the nodes have and can.
 */
import type { Node } from '../../config/model.ts';
import type { RunContext } from '../engine/op-context.ts';
import { OpError } from '../types.ts';

/** Several times what lies between two renewals of a lease. */
const patience_ms = 5_000;

/**
 * Waits until every node of `nodes` (uuids, asked each time) has been heard by this leader, or should have
 * been by now.
 */
export async function awaitNodeReports(
  ctx: Pick<RunContext, 'until' | 'ports'>,
  nodes: () => readonly string[],
): Promise<void> {
  await ctx.until(() => nodes().every((uuid) => ctx.ports.live(uuid) !== undefined), patience_ms);
}

/** A guest goes only where it is known to have room. @throws OpError */
export async function needHeard(
  ctx: Pick<RunContext, 'until' | 'ports'>,
  { uuid, name }: Pick<Node, 'uuid' | 'name'>,
): Promise<void> {
  await awaitNodeReports(ctx, () => [uuid]);
  if (ctx.ports.live(uuid) === undefined)
    throw new OpError('OpPrereqError', `no recent heartbeat from node ${name}; try again`, 'wrong_state');
}
