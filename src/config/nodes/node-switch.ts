/** The Open vSwitch bridge that the node parameters `ovs`, `ovs_name` and `ovs_link` ask for. */

import { cluster_key } from '../keys.ts';
import type { Cluster, Node, NodeGroup, Params } from '../model.ts';
import { fillNdParams } from '../params.ts';
import type { TableReader } from '../store/table-reader.ts';

export interface NodeSwitch {
  readonly name: string;
  /** The interfaces that connect it to the network. Several form a bond. */
  readonly links: readonly string[];
}

/** Below this feature level, the parameters are stored and have no effect. */
export const switch_level = 3;

/**
 * Linux allows more characters in an interface name. Only these are accepted, because they mean nothing
 * special to `ip` or `ovs-vsctl`.
 */
const isInterfaceName = (name: string): boolean => /^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$/.test(name);

const linksIn = (ovs_link: unknown): readonly string[] => String(ovs_link).split(/[+ ]/).filter(Boolean);

export const namesSwitch = (ndparams: Params | null): boolean =>
  ['ovs', 'ovs_name', 'ovs_link'].some((name) => name in (ndparams ?? {}));

/** What is wrong with `ovs_name` or `ovs_link` among these node parameters; null if nothing is. */
export function switchParamsProblem({ ovs_name = 'default', ovs_link = '' }: Params): string | null {
  if (!isInterfaceName(String(ovs_name)))
    return `node parameter ovs_name is ${JSON.stringify(ovs_name)}: expected an interface name of at most 15 characters`;
  const links = linksIn(ovs_link);
  if (!links.every(isInterfaceName) || new Set(links).size < links.length)
    return `node parameter ovs_link is ${JSON.stringify(ovs_link)}: expected an interface name, or different ones such as eth1+eth2`;
  return null;
}

/**
 * Returns the Open vSwitch bridge that the node should have, or null for none. Invalid names also yield null,
 * because release 0.1.0 stored names without checking them.
 */
export function switchOf(
  cluster: Pick<Cluster, 'ndparams' | 'feature_level'>,
  group: Pick<NodeGroup, 'ndparams'>,
  node: Pick<Node, 'ndparams'>,
): NodeSwitch | null {
  const filled = fillNdParams(cluster, group, node);
  if (filled.ovs !== true || cluster.feature_level < switch_level) return null;
  if (switchParamsProblem(filled) !== null) return null;
  return { name: String(filled.ovs_name), links: linksIn(filled.ovs_link) };
}

/** Calls {@link switchOf} for the node with this UUID in the current state. */
export function switchOfNode(state: Pick<TableReader, 'get'>, uuid: string): NodeSwitch | null {
  const cluster = state.get('cluster', cluster_key);
  const node = state.get('nodes', uuid);
  const group = node && state.get('groups', node.group);
  return cluster && node && group ? switchOf(cluster, group, node) : null;
}
