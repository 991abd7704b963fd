/** Keeps the findings that depend only on the configuration, because the alerts ask every two seconds. */
import type { Facts } from './facts.ts';

const tables = ['instances', 'disks', 'cluster', 'groups', 'nodes'] as const;

/**
 * Returns a function that calls `find` again only if the cluster, its groups, nodes, instances or disks have
 * changed. `find` must read nothing else.
 */
export function ofConfiguration<T>(
  find: (facts: Pick<Facts, 'state' | 'cluster'>) => T,
): (facts: Facts) => T {
  // The key is a list and not the state, because each pass has a pinned view of its own.
  const results = new WeakMap<object, { readonly lists: readonly unknown[]; readonly found: T }>();
  return (facts) => {
    const lists = tables.map((table) => facts.state.list(table));
    const last = results.get(lists[0]!);
    if (last?.lists.every((list, at) => list === lists[at])) return last.found;
    const found = find(facts);
    results.set(lists[0]!, { lists, found });
    return found;
  };
}
