/** Computes what a host needs to know to set up private networks. This file does no I/O. */
import type { Network } from '../../../config/model.ts';
import { canonical } from '../../../config/networks/addresses.ts';
import type { HostPlan, OverlayPlan } from '../../../drivers/network/overlay/types.ts';
import type { HostView } from './host-view.ts';

type State = HostView['state'];

const isIPv4 = (address: string): boolean => address !== '' && !address.includes(':');
const isLoopback = (address: string): boolean => address.startsWith('127.') || canonical(address) === '::1';
const sortedSet = (items: readonly string[]): readonly string[] => [...new Set(items)].sort();
const isTranslated = ({ nat, forwards = [] }: Network): boolean => nat === true || forwards.length > 0;

const endpointsOf = (state: State): OverlayPlan['endpoints'] =>
  Object.fromEntries(state.list('nodes').map(({ uuid, secondary_ip }) => [uuid, canonical(secondary_ip)]));

const nodeAddresses = (state: State): readonly string[] =>
  sortedSet(state.list('nodes').flatMap((node) => [node.primary_ip, node.secondary_ip].filter(isIPv4)));

function blockedOf(state: State): readonly string[] {
  const { master_ip = '', nat_blocked = [] } = state.get('cluster', 'cluster') ?? {};
  return [...nodeAddresses(state), master_ip, ...nat_blocked.map(canonical)].filter(isIPv4);
}

function storageHosts(state: State): readonly string[] {
  const buckets = state.list('backup_targets').filter(({ kind }) => kind === 's3');
  const disk_params = [...state.list('cluster'), ...state.list('groups')].flatMap(({ diskparams }) =>
    Object.values(diskparams),
  );
  return sortedSet([
    ...buckets.flatMap(({ location }) => /^https?:\/\/([\w.-]+)/.exec(location)?.[1] ?? []),
    ...disk_params.flatMap(({ host }) => (typeof host === 'string' && host !== '' ? host : [])),
  ]);
}

export function overlayPlan(host: HostView, network: Network, vni: number): OverlayPlan {
  const { state, node_uuid } = host;
  const { nat = false, forwards = [] } = network;
  return {
    vni,
    nat,
    node: node_uuid,
    endpoints: endpointsOf(state),
    forwards,
    forwarder: forwards.length > 0 ? host.leader() : null,
    blocked: isTranslated(network) ? blockedOf(state) : [],
    storage_hosts: isTranslated(network) ? storageHosts(state) : [],
  };
}

/**
 * Returns whether the node can take part in private networks, which connect guests across hosts through a
 * tunnel. Nodes on loopback addresses share one machine, as in a test cluster (`skein lab`), and must not
 * change that machine's network.
 */
export function canTunnel(state: State, node_uuid: string): boolean {
  const node = state.get('nodes', node_uuid);
  return node !== undefined && ![node.primary_ip, node.secondary_ip].some(isLoopback);
}

/**
 * Returns this host's tunnel endpoint, those of all nodes, and the NAT settings. Returns null if the cluster
 * has no private network, or if this node cannot take part in one.
 */
export function hostPlan(state: State, node_uuid: string): HostPlan | null {
  const networks = state.list('networks').filter(({ vni }) => vni !== undefined);
  if (networks.length === 0 || !canTunnel(state, node_uuid)) return null;
  const endpoints = endpointsOf(state);
  const master_ip = state.get('cluster', 'cluster')?.master_ip ?? '';
  const translation = {
    node_addresses: nodeAddresses(state),
    master_ip: isIPv4(master_ip) ? master_ip : null,
    forwards: networks.flatMap(({ vni, forwards = [] }) =>
      forwards.map(({ protocol, port }) => ({ protocol, port, vni: vni! })),
    ),
  };
  return {
    endpoint: endpoints[node_uuid]!,
    endpoints: sortedSet(Object.values(endpoints)),
    translation: networks.some(isTranslated) ? translation : null,
  };
}
