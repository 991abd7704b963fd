/**
 * Plans the tree in which learners relay entries to other learners. The plan is a pure function of the
 * previous tree and the leader's knowledge, and moves only the learners whose parent has left the tree or may
 * no longer serve them.
 *
 * The tree has no cycles, at most `fan_out` children per parent, at most `max_depth` levels, and only
 * eligible learners. A learner for which there is no place is left out, and gets its entries directly from
 * the leader.
 */
import type { MemberId, RelayBranch } from '../types.ts';

/**
 * Maps each learner to its parent. The leader itself serves those whose parent is `root`, and those not in
 * the map.
 */
export type RelayTree = ReadonlyMap<MemberId, MemberId>;

/** Stands for the leader as a parent. It cannot clash with a member, because member numbers start at 1. */
export const root: MemberId = 0;

/**
 * Three levels with 16 children each hold 4,368 learners, which is more than one network message may list.
 */
export const max_depth = 3;

export interface TreeView {
  /** The learners that are eligible for a place in the tree. */
  readonly learners: readonly MemberId[];
  readonly fan_out: number;
  /** Whether the learner may have children, because its log is known to be recent enough. */
  readonly mayRelay: (id: MemberId) => boolean;
  /** Whether `child` must not be placed below `parent`, because that parent recently failed to reach it. */
  readonly avoids: (child: MemberId, parent: MemberId) => boolean;
}

/**
 * Returns the new tree. A learner without a place gets the shallowest parent with capacity, and of those the
 * least loaded.
 */
export function nextTree(before: RelayTree, view: TreeView): Map<MemberId, MemberId> {
  const after = new Map<MemberId, MemberId>();
  const depth = new Map<MemberId, number>([[root, 0]]);
  const load = new Map<MemberId, number>();
  const learners = view.learners.toSorted((a, b) => a - b);
  const kept_by = childrenOf(before, learners);

  const takes = (parent: MemberId, child: MemberId): boolean =>
    (load.get(parent) ?? 0) < view.fan_out &&
    depth.get(parent)! < max_depth &&
    (parent === root || (view.mayRelay(parent) && !view.avoids(child, parent)));

  /** Places `child` below `parent`, together with as much of its previous subtree as the limits allow. */
  const attach = (child: MemberId, parent: MemberId): void => {
    after.set(child, parent);
    depth.set(child, depth.get(parent)! + 1);
    load.set(parent, (load.get(parent) ?? 0) + 1);
    for (const below of kept_by.get(child) ?? []) if (takes(child, below)) attach(below, child);
  };

  for (const id of kept_by.get(root) ?? []) if (takes(root, id)) attach(id, root);
  // The learners that were nearest to the root are placed first, because they bring their subtrees with them.
  const level = levelsOf(before);
  const loose = learners.filter((id) => !after.has(id));
  loose.sort((a, b) => (level.get(a) ?? Infinity) - (level.get(b) ?? Infinity) || a - b);
  for (const id of loose) {
    if (after.has(id)) continue;
    let best: MemberId | undefined;
    for (const parent of depth.keys()) {
      if (takes(parent, id) && (best === undefined || isNearer(parent, best))) best = parent;
    }
    if (best !== undefined) attach(id, best);
  }
  return after;

  function isNearer(a: MemberId, b: MemberId): boolean {
    const by_depth = depth.get(a)! - depth.get(b)!;
    return (by_depth || (load.get(a) ?? 0) - (load.get(b) ?? 0) || a - b) < 0;
  }
}

/** Returns the subtrees below `parent`, in the form in which they are sent to a relay. */
export function branchesBelow(tree: RelayTree, parent: MemberId): readonly RelayBranch[] {
  const children = childrenOf(tree, tree.keys());
  const below = (id: MemberId): readonly RelayBranch[] =>
    (children.get(id) ?? []).map((child) => ({ id: child, below: below(child) }));
  return below(parent);
}

function childrenOf(tree: RelayTree, members: Iterable<MemberId>): Map<MemberId, MemberId[]> {
  const children = new Map<MemberId, MemberId[]>();
  for (const id of members) {
    const parent = tree.get(id);
    if (parent === undefined) continue;
    const of = children.get(parent);
    if (of === undefined) children.set(parent, [id]);
    else of.push(id);
  }
  return children;
}

/**
 * Returns each learner's distance from the root. A parent that has left the tree is treated as being on the
 * first level.
 */
export function levelsOf(tree: RelayTree): Map<MemberId, number> {
  const levels = new Map<MemberId, number>([[root, 0]]);
  const of = (id: MemberId): number => {
    const known = levels.get(id);
    if (known !== undefined) return known;
    const parent = tree.get(id);
    const level = parent === undefined ? 1 : of(parent) + 1;
    levels.set(id, level);
    return level;
  };
  for (const id of tree.keys()) of(id);
  return levels;
}
