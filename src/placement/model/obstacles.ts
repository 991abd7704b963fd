/**
 * Looks up obstacles, which are the reasons why a guest would not work on a node according to that node's
 * health checks.
 */
import type { Obstacle, PlacementCluster } from './cluster.ts';

export function obstacleOn(cluster: PlacementCluster, instance: number, node: number): Obstacle | undefined {
  return cluster.instances[instance]?.obstacles?.[cluster.nodes[node]!.uuid];
}

/** Describes an obstacle. The text is worded to follow the node's name. */
export function obstacleText({ prevents_start, reason }: Obstacle): string {
  return `${prevents_start ? 'cannot start it' : 'would cut it off from its network'}: ${reason}`;
}

/**
 * Returns why the guest would not start on the node, or null if no such obstacle is known. The text is worded
 * to follow the node's name.
 */
export function whyNoStart(cluster: PlacementCluster, instance: number, node: number): string | null {
  const obstacle = obstacleOn(cluster, instance, node);
  return obstacle?.prevents_start ? obstacleText(obstacle) : null;
}

/**
 * Returns the sets of nodes that a move avoids if it has an alternative. `with_problem` includes
 * `with_obstacle`, which includes `unable`. The smaller the set, the worse the problem.
 * @param isTaken Returns whether other guests on a node hold a resource that this instance needs for itself.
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
