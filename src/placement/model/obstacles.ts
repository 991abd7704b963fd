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
