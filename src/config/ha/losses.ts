/**
 * Counts how often a node is lost, which means that it sends no heartbeat for the failover timeout. A node
 * that is lost repeatedly is drained until an administrator undrains it (docs/reference/repair.md, "Node
 * conditions"). The times come from the leaders' wall clocks. A wrong clock only causes a wrong count, which
 * is not dangerous. The functions have no side effects.
 */
import type { HaParams, Node } from '../model.ts';

const window_s = 3_600;

/** Whether the node has been lost often enough to be drained. */
export function isLostTooOften({ losses = [] }: Node, { drain_after_losses = 0 }: HaParams): boolean {
  return drain_after_losses > 0 && losses.length >= drain_after_losses;
}

/**
 * Returns the node with one more recorded loss. A loss is not counted if the node is drained, is offline or
 * was shut down cleanly.
 */
export function withLoss(node: Node, ha: HaParams, time: number): Node {
  if (!ha.drain_after_losses || node.drained || node.offline || node.returns !== undefined) return node;
  const recent = (node.losses ?? []).filter((at) => Math.abs(time - at) < window_s);
  return { ...node, losses: [...recent, time].slice(-ha.drain_after_losses) };
}
