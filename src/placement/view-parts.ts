/**
 * A view with its instances node by node, so that whoever makes or sends it need not touch those of a node
 * where nothing has changed. Whoever searches puts it together.
 */
import type { PlacementCluster, PlacementInstance } from './model/cluster.ts';
import type { PlacementView } from './placement-ask.ts';
import { hasLabel } from './rules/rule-tags.ts';

export interface ViewInParts extends Pick<PlacementView, 'refusals'> {
  readonly cluster: Omit<PlacementCluster, 'instances'>;
  /**
   * Of each node: those whose primary it is, by their uuids. null: it has no bearing on the question, and
   * only its name, tags and standing count.
   */
  readonly on_nodes: readonly (readonly PlacementInstance[] | null)[];
  /** New ones, which were given nodes and are not in the state yet. */
  readonly unowned: readonly PlacementInstance[];
}

/**
 * The new instances come last.
 * @param ordered the others by their uuids, as reports want them. An answer depends on their order across
 * nodes only by rules between instances, and sorting them makes it half as dear again.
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
