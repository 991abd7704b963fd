/** Reads the tag that turns off the check whether a bridge reaches the other hosts. */
import { cluster_key } from '../keys.ts';
import type { TableReader } from '../store/table-reader.ts';

/** The tag consists of this prefix and the name of the bridge. */
const no_bridge_check_tag = 'skein:no-bridge-check:';

/**
 * Whether the node may send test frames on this bridge. The tag that forbids it may be on the node, its group
 * or the cluster.
 */
export function checksBridge(state: Pick<TableReader, 'get'>, node_uuid: string, bridge: string): boolean {
  const node = state.get('nodes', node_uuid);
  const objects = [node, node && state.get('groups', node.group), state.get('cluster', cluster_key)];
  return !objects.some((object) => object?.tags.includes(`${no_bridge_check_tag}${bridge}`));
}
