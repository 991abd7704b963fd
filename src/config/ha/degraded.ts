/**
 * Decides which nodes are treated as degraded (`ailing`), which means that they run but report a fault.
 * Placement, repair and jobs all use this decision. The functions have no side effects.
 *
 * If many nodes report a fault at once, the cause is probably a broken health check or a common problem such
 * as the power supply. There is then no better node to move to, so all the reports are ignored.
 */
import type { Node } from '../model.ts';

/**
 * The reports are ignored if more than this fraction of the online nodes is degraded. The report of a single
 * node always counts.
 */
const most_believed = 0.1;

type Reporting = Pick<Node, 'uuid' | 'ailing' | 'offline'>;

/** Returns the nodes that report a fault and are not marked offline. */
export function reportedAiling<T extends Reporting>(nodes: readonly T[]): readonly T[] {
  return nodes.filter(({ ailing, offline }) => ailing !== undefined && !offline);
}

/**
 * Returns the UUIDs of the nodes that are treated as degraded. They get no new instances, and instances that
 * may be moved are moved off them.
 */
export function ailingNodes(nodes: readonly Reporting[]): ReadonlySet<string> {
  const reported = reportedAiling(nodes);
  const counted = nodes.filter(({ offline }) => !offline).length;
  if (reported.length > Math.max(1, most_believed * counted)) return new Set();
  return new Set(reported.map(({ uuid }) => uuid));
}
