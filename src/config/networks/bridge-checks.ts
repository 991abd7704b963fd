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
  return !objects.some((object) =>
    object?.tags.includes(`${no_bridge_check_tag}${splitChecked(bridge).link}`),
  );
}

/**
 * Returns the names under which the hosts check a NIC's network, the widest first. A Linux bridge is checked
 * as a whole, and the NIC's first VLAN as `LINK:VLAN`. An Open vSwitch has only the latter, with 0 for
 * untagged frames. No interface has a colon in its name.
 */
export function checkedBridges({
  mode,
  link,
  vlan,
}: {
  readonly mode: string;
  readonly link: string;
  readonly vlan?: string;
}): readonly string[] {
  const first_vlan = Number(/\d+/.exec(vlan ?? '')?.[0] ?? 0);
  if (mode === 'openvswitch') return [`${link}:${first_vlan}`];
  if (mode !== 'bridged') return [];
  return first_vlan === 0 ? [link] : [link, `${link}:${first_vlan}`];
}

/** Splits a name of {@link checkedBridges}. The VLAN is null for a whole bridge. */
export function splitChecked(name: string): { readonly link: string; readonly vlan: number | null } {
  const [link = '', vlan] = name.split(':');
  return { link, vlan: vlan === undefined ? null : Number(vlan) };
}
