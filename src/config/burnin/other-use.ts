/**
 * Checks whether a burn-in (a test with temporary guests) may disconnect a node without affecting other
 * instances. The leader checks first, and the node checks again just before it disconnects.
 */

import type { TableReader } from '../store/table-reader.ts';

/**
 * Describes an instance or a disk replica on the node that does not belong to the burn-in with the UUID
 * `run`. Returns null if there is none.
 */
export function otherUse(state: Pick<TableReader, 'get' | 'list'>, node: string, run: string): string | null {
  for (const { name, burnin, owner, migration, disks } of state.list('instances')) {
    if (burnin === run) continue;
    if (owner.node === node || migration?.node === node) return `instance ${name}`;
    if (disks.some((uuid) => state.get('disks', uuid)?.mirror?.nodes.includes(node)))
      return `a replica of instance ${name}`;
  }
  return null;
}
