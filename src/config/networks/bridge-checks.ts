/** Says which bridges are checked for whether they reach the other hosts. */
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
  return !objects.some((object) => object?.tags.includes(`${no_bridge_check_tag}${bridge.split(':')[0]}`));
}

/**
 * Returns the name under which the hosts check a NIC's network, or null if they do not. Each VLAN of an Open
 * vSwitch is checked as `SWITCH:VLAN`, with 0 for untagged frames. No interface has a colon in its name.
 */
export function checkedBridge({
  mode,
  link,
  vlan,
}: {
  readonly mode: string;
  readonly link: string;
  readonly vlan?: string;
}): string | null {
  if (mode === 'openvswitch') return `${link}:${Number(/\d+/.exec(vlan ?? '')?.[0] ?? 0)}`;
  return mode === 'bridged' ? link : null;
}
