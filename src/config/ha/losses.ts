/**
 * A host that is lost again and again is drained, and stays so until a person undrains it
 * (docs/reference/repair.md, "Node conditions"). Times are leaders' wall clocks: one that is wrong miscounts,
 * which endangers nothing. Pure.
 */
import type { HaParams, Node } from '../model.ts';

const window_s = 3_600;

/** Whether its recorded losses are as many as drain a node. */
export function isLostTooOften({ losses = [] }: Node, { drain_after_losses = 0 }: HaParams): boolean {
  return drain_after_losses > 0 && losses.length >= drain_after_losses;
}

/**
 * The node with one more loss. That of a host which somebody has taken out of service, or shut down in order,
 * is none.
 */
export function withLoss(node: Node, ha: HaParams, time: number): Node {
  if (!ha.drain_after_losses || node.drained || node.offline || node.returns !== undefined) return node;
  const recent = (node.losses ?? []).filter((at) => Math.abs(time - at) < window_s);
  return { ...node, losses: [...recent, time].slice(-ha.drain_after_losses) };
}
