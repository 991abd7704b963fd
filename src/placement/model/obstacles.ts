/** Questions about the obstacles that nodes have found for a guest. Pure. */
import type { Obstacle, PlacementCluster } from './cluster.ts';

export function obstacleOn(cluster: PlacementCluster, instance: number, node: number): Obstacle | undefined {
  return cluster.instances[instance]?.obstacles?.[cluster.nodes[node]!.uuid];
}

/** It follows the name of the node. */
export function obstacleText({ prevents_start, reason }: Obstacle): string {
  return `${prevents_start ? 'cannot start it' : 'would cut it off from its network'}: ${reason}`;
}

/** Why the guest would not start on the node, after the node's name; null if nothing is known against that. */
export function whyNoStart(cluster: PlacementCluster, instance: number, node: number): string | null {
  const obstacle = obstacleOn(cluster, instance, node);
  return obstacle?.prevents_start ? obstacleText(obstacle) : null;
}

/** The nodes that a move avoids while another will do. Each set includes the next, which has the worse problems. */
export function troubledNodes(
  cluster: PlacementCluster,
  instance: number,
): Readonly<Record<'with_problem' | 'with_obstacle' | 'unable', ReadonlySet<number>>> {
  const where = (test: (node: number) => unknown) => new Set([...cluster.nodes.keys()].filter(test));
  return {
    with_problem: where((node) => cluster.nodes[node]!.has_problem || obstacleOn(cluster, instance, node)),
    with_obstacle: where((node) => obstacleOn(cluster, instance, node)),
    unable: where((node) => obstacleOn(cluster, instance, node)?.prevents_start),
  };
}
