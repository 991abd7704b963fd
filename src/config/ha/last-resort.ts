/**
 * Normally no instance fails over to a node that is drained or has only just returned. This file has the
 * exception: such a node is used if it has the only replicas from which the guest can start. The function has
 * no side effects.
 */

import type { Instance, Node } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { nodesInSync } from './protected.ts';

/**
 * For an instance whose primary node is down, returns the secondary node and a warning if only this exception
 * allows a failover to that node. Otherwise returns null.
 * @param wanted The UUID of the requested target node, or null if any node will do.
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
  // `returns` marks a planned shutdown. If the node is also healthy (`member`), it is shutting down now. The
  // health is checked too, because `returns` stays set for a while after the node has come back.
  if (node.returns !== undefined && node.health === 'member') return null;
  if (!node.drained && node.health === 'member') return null;
  const condition = node.health === 'returning' ? 'has only just returned' : 'is drained';
  return { node, warning: `node ${node.name} ${condition}, but no other node has a replica that is in sync` };
}
