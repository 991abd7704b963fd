/**
 * A drained or returning node takes no instances, unless it has the only replica from which a guest can be
 * started. Pure.
 */

import type { Instance, Node } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { nodesInSync } from './protected.ts';

/**
 * For an instance whose primary node is down: its secondary node, if only this rule lets the instance fail
 * over to it.
 * @param wanted the UUID of the only node that will do, or null
 */
export function lastResort(
  state: Pick<TableReader, 'get'>,
  { disks, owner }: Instance,
  wanted: string | null,
): { readonly node: Node; readonly warning: string } | null {
  const copies = nodesInSync(disks.flatMap((uuid) => state.get('disks', uuid) ?? []));
  const node = state.get('nodes', [...(copies ?? [])].find((uuid) => uuid !== owner.node) ?? '');
  if (node === undefined || (wanted ?? node.uuid) !== node.uuid) return null;
  if (node.offline || !node.vm_capable || (node.health !== 'member' && node.health !== 'returning'))
    return null;
  // A host that has returned stays marked as shutting down for a while.
  if (node.returns !== undefined && node.health === 'member') return null;
  if (!node.drained && node.health === 'member') return null;
  const condition = node.health === 'returning' ? 'has only just returned' : 'is drained';
  return { node, warning: `node ${node.name} ${condition}, but no other node has a replica that is in sync` };
}
