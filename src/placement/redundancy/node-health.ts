/** Finds nodes that fail N+1 or exceed the limits of their group's instance policy. */
import type { PlacementFailure } from '../model/cluster.ts';
import { FAILS_N1, INSTANCE_SPINDLES, STRIDE, type Table, USED_CPUS } from '../model/table.ts';

/**
 * Returns the online nodes that fail N+1: they lack the memory to take over the instances of some other node.
 */
export function nodesFailingN1(table: Table, nodes: readonly number[]): readonly number[] {
  return nodes.filter((node) => table.offline[node] === 0 && table.state[node * STRIDE + FAILS_N1] === 1);
}

/**
 * Returns the instances that have one of these nodes as their primary or secondary, in ascending order.
 * Forthcoming instances are left out.
 */
export function instancesTouching(table: Table, nodes: readonly number[]): readonly number[] {
  const wanted = new Set(nodes);
  return table.cluster.instances.flatMap((instance, at) =>
    !instance.forthcoming && (wanted.has(table.primary[at]!) || wanted.has(table.secondary[at]!)) ? [at] : [],
  );
}

/** Returns the limit of its instance policy that a node exceeds, or null if it exceeds none. */
export function policyBreach(table: Table, node: number): PlacementFailure | null {
  const at = node * STRIDE;
  if (table.state[at + INSTANCE_SPINDLES]! > table.high_spindles[node]!) return 'disk';
  return table.state[at + USED_CPUS]! / table.total_cpus[node]! > table.vcpu_ratio[node]! ? 'cpu' : null;
}
