/**
 * Which nodes are taken for ailing, by everybody who acts on it: placement, repair, jobs. Pure.
 *
 * When many nodes say so at once, it is what they look with that is broken, or the power of the whole room:
 * there is nowhere better to go then, and nobody acts on any of them.
 */
import type { Node } from '../model.ts';

/** Fraction of the nodes that may be ailing at once and be believed; one always. */
const most_believed = 0.1;

type Reporting = Pick<Node, 'uuid' | 'ailing' | 'offline'>;

/** Nodes that say that something is wrong with them. */
export function reportedAiling<T extends Reporting>(nodes: readonly T[]): readonly T[] {
  return nodes.filter(({ ailing, offline }) => ailing !== undefined && !offline);
}

/** uuids of the nodes that take nothing new and are left by what may leave. */
export function ailingNodes(nodes: readonly Reporting[]): ReadonlySet<string> {
  const reported = reportedAiling(nodes);
  const counted = nodes.filter(({ offline }) => !offline).length;
  if (reported.length > Math.max(1, most_believed * counted)) return new Set();
  return new Set(reported.map(({ uuid }) => uuid));
}
