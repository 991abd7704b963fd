/** Keeps the findings that depend only on the configuration, because the alerts ask every two seconds. */
import type { StateView } from '../../../config/api.ts';
import type { Facts } from './facts.ts';

const tables = ['cluster', 'groups', 'nodes', 'instances', 'disks'] as const;

/**
 * Returns a function that calls `find` again only if the cluster, its groups, nodes, instances or disks have
 * changed. `find` must read nothing else.
 */
export function ofConfiguration<T>(
  find: (facts: Pick<Facts, 'state' | 'cluster'>) => T,
): (facts: Facts) => T {
  const results = new WeakMap<StateView, { readonly lists: readonly unknown[]; readonly found: T }>();
  return (facts) => {
    const lists = tables.map((table) => facts.state.list(table));
    const last = results.get(facts.state);
    if (last?.lists.every((list, at) => list === lists[at])) return last.found;
    const found = find(facts);
    results.set(facts.state, { lists, found });
    return found;
  };
}
