/** Questions about the obstacles that nodes have found for a guest. Pure. */
import type { Obstacle, PlacementCluster } from './cluster.ts';

export function obstacleOn(cluster: PlacementCluster, instance: number, node: number): Obstacle | undefined {
  return cluster.instances[instance]?.obstacles?.[cluster.nodes[node]!.uuid];
}

/** It follows the name of the node. */
export function obstacleText({ prevents_start, reason }: Obstacle): string {
  return `${prevents_start ? 'cannot start it' : 'would cut it off from its network'}: ${reason}`;
}

/**
 * Why the guest would not start on the node, after the node's name; null if nothing is known against that.
 */
export function whyNoStart(cluster: PlacementCluster, instance: number, node: number): string | null {
  const obstacle = obstacleOn(cluster, instance, node);
  return obstacle?.prevents_start ? obstacleText(obstacle) : null;
}

/**
 * The nodes that a move avoids while another will do. Each set includes the next, which has the worse
 * problems.
 * @param isTaken whether other guests have what this one claims on a node
 */
export function troubledNodes(
  cluster: PlacementCluster,
  instance: number,
  isTaken: (node: number) => boolean = () => false,
): Readonly<Record<'with_problem' | 'with_obstacle' | 'unable', ReadonlySet<number>>> {
  const where = (test: (node: number) => unknown) => new Set([...cluster.nodes.keys()].filter(test));
  const unable = where((node) => obstacleOn(cluster, instance, node)?.prevents_start || isTaken(node));
  const with_obstacle = where((node) => unable.has(node) || obstacleOn(cluster, instance, node));
  const with_problem = where((node) => with_obstacle.has(node) || cluster.nodes[node]!.has_problem);
  return { with_problem, with_obstacle, unable };
}
