/**
 * A placement view (the description of the cluster that placement works on) whose instances are stored
 * separately for each node. The code that builds or sends it can thus skip the nodes on which nothing has
 * changed. The code that runs the search joins the parts with `joinView`.
 */
import type { PlacementCluster, PlacementInstance } from './model/cluster.ts';
import type { PlacementView } from './placement-ask.ts';
import { hasLabel } from './rules/rule-tags.ts';

export interface ViewInParts extends Pick<PlacementView, 'refusals'> {
  readonly cluster: Omit<PlacementCluster, 'instances'>;
  /**
   * For each node, its primary instances, sorted by UUID. Null if the node is irrelevant to the request, so
   * that only its name, tags and status matter.
   */
  readonly on_nodes: readonly (readonly PlacementInstance[] | null)[];
  /** New instances that have been assigned nodes, but are not in the cluster state yet. */
  readonly unowned: readonly PlacementInstance[];
}

/**
 * Joins the parts into one view. The new instances come last.
 * @param ordered Whether to sort the existing instances by UUID, as reports need. For other requests, the
 * order across nodes matters only if there are rules between instances, and sorting makes an answer about 50%
 * slower.
 */
export function joinView(
  { cluster, refusals, on_nodes, unowned }: ViewInParts,
  ordered = false,
): PlacementView {
  const owned: PlacementInstance[] = [];
  for (const rows of on_nodes) if (rows !== null) owned.push(...rows);
  if (ordered || owned.some(hasLabel)) owned.sort((a, b) => (a.uuid < b.uuid ? -1 : 1));
  return { cluster: { ...cluster, instances: owned.concat(unowned) }, refusals };
}
