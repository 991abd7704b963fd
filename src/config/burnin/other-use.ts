/**
 * Checks whether a burn-in may disconnect a node without affecting other instances. The leader checks first,
 * and the node checks again just before it disconnects.
 */

import type { TableReader } from '../store/table-reader.ts';

/** Describes something on the node that does not belong to the run, or returns null. */
export function otherUse(state: Pick<TableReader, 'get' | 'list'>, node: string, run: string): string | null {
  for (const { name, burnin, owner, migration, disks } of state.list('instances')) {
    if (burnin === run) continue;
    if (owner.node === node || migration?.node === node) return `instance ${name}`;
    if (disks.some((uuid) => state.get('disks', uuid)?.mirror?.nodes.includes(node)))
      return `a replica of instance ${name}`;
  }
  return null;
}
