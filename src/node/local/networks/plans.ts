/**
 * Computes from the replicated state which packet filters this host must enforce for guest NICs, and which
 * services (such as DHCP, DNS and tunnels) it must provide for guest networks. This file does no I/O.
 */

import { isBlocked, needsFilter, nicFilter } from '../../../config/firewall/nic-filter.ts';
import { memberAddresses, networkOfNic, policyOf } from '../../../config/firewall/policy.ts';
import type { Instance, Network } from '../../../config/model.ts';
import { parseRange } from '../../../config/networks/addresses.ts';
import { default_dns_domain, default_overlay_mtu } from '../../../config/networks/network-schemas.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import { attachmentOf, withheldFrom } from '../../../config/networks/way-out.ts';
import { isRehearsalNetwork } from '../../../config/sites/rehearsal.ts';
import type { AttachedNic, FilterPlan } from '../../../drivers/network/filter/types.ts';
import type { Plans } from '../../../drivers/network/guest-networks.ts';
import {
  type DhcpPlan,
  type NetworkMember,
  type NetworkPlan,
  service_ipv4,
  service_ipv6,
  service_link_local,
} from '../../../drivers/network/services/types.ts';
import { isRunningAs } from '../../../ops/opcodes/instance/retired-devices.ts';
import type { HostView } from './host-view.ts';
import { canTunnel, hostPlan, overlayPlan } from './overlay-plan.ts';

function serversOf({ vni, gateway, gateway6 }: Network): readonly string[] {
  if (vni === undefined) return [service_ipv4, service_ipv6, service_link_local];
  return [gateway, gateway6, 'fe80::1'].filter((address) => address !== null);
}

function filterPlan(
  { state }: HostView,
  { instance_name, nic: running }: AttachedNic,
  members: typeof memberAddresses,
): FilterPlan | null | undefined {
  const [instance] = state.find('instances', `name ${instance_name}`);
  const retired = instance?.retired?.nics.findLast((each) => isRunningAs(each, running));
  const configured = instance?.nics.find(({ uuid }) => uuid === running.uuid) ?? retired;
  if (configured === undefined) return undefined;
  // Changed security groups apply at once, but a changed network or address may be pending until the guest's
  // next start.
  const nic = { nicparams: configured.nicparams, network: running.network?.uuid ?? null };
  const addresses = addressesOf(retired || configured.network !== nic.network ? running : configured);
  const network = networkOfNic(state, nic);
  if (!needsFilter(nic, network)) return null;
  const { groups, source_check, extra_sources, max_connections } = nicFilter(nic, network);
  const sources = {
    macs: [running.mac, ...extra_sources.filter((source) => /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/.test(source))],
    addresses: [...addresses, ...extra_sources.filter((source) => parseRange(source) !== null)],
    tagged: running.vlan.includes(':'),
    gateway6: network?.gateway6 ?? null,
  };
  return {
    groups,
    ...(isBlocked(nic) && { blocked: true }),
    policy: policyOf(state, nic, members),
    max_connections,
    sources: source_check ? sources : null,
    overlay: network?.vni !== undefined,
    ...(network?.dhcp && {
      dhcp: {
        ipv4: addresses.some((address) => !address.includes(':')),
        ipv6: addresses.some((address) => address.includes(':')),
        servers: serversOf(network),
      },
    }),
  };
}

/**
 * An instance's NICs, as entries for the member lists of their networks. The key is the network's UUID, or
 * null for NICs without a network.
 */
type Memberships = ReadonlyMap<string | null, readonly NetworkMember[]>;

function membershipsOf(
  { name, owner, migration, retired, nics, rehearsal }: Instance,
  node_uuid: string,
): Memberships {
  const common = {
    instance_name: rehearsal?.name ?? name,
    node: owner.node,
    is_local: [owner.node, migration?.node].includes(node_uuid),
    ...(retired && { has_pending_change: true as const }),
  };
  const memberships = new Map<string | null, readonly NetworkMember[]>();
  // If a NIC was changed while its guest ran, its earlier versions are kept in `retired` until the next
  // start. The running guest usually has the oldest version, so the retired versions come first.
  for (const nic of [...(retired?.nics ?? []), ...nics]) {
    const earlier = memberships.get(nic.network) ?? [];
    if (earlier.some(({ mac }) => mac === nic.mac)) continue;
    memberships.set(nic.network, [...earlier, { ...common, mac: nic.mac, addresses: addressesOf(nic) }]);
  }
  return memberships;
}

function routeChoices(
  { state, node_uuid }: HostView,
  { uuid, vni, nat, no_route }: Network,
): Pick<DhcpPlan, 'no_route' | 'withheld'> {
  const [gateway, name_server]: [string[], string[]] = [[], []];
  const instances = vni === undefined || nat ? [] : state.find('instances', `network ${uuid}`);
  for (const { nics, owner, migration } of instances) {
    if (nics.length < 2 || ![owner.node, migration?.node].includes(node_uuid)) continue;
    const all = nics.map((nic) => attachmentOf(state, nic));
    for (const nic of nics.filter(({ network }) => network === uuid)) {
      const withheld = withheldFrom(attachmentOf(state, nic), all);
      if (withheld.gateway) gateway.push(nic.mac);
      if (withheld.name_server) name_server.push(nic.mac);
    }
  }
  return {
    ...(no_route && { no_route }),
    ...(gateway.length + name_server.length > 0 && {
      withheld: { gateway: gateway.sort(), name_server: name_server.sort() },
    }),
  };
}

function networkPlan(
  host: HostView,
  uuid: string,
  memberships: (instance: Instance) => Memberships,
): NetworkPlan | null {
  const { state, node_uuid } = host;
  const stored = state.get('networks', uuid);
  if (stored === undefined || (!stored.dhcp && stored.vni === undefined)) return null;
  const { name, network, gateway, network6, gateway6, vni } = stored;
  const { dns_servers = [], dns_domain = default_dns_domain } = stored;
  const connection = state.get('groups', state.get('nodes', node_uuid)?.group ?? '')?.networks?.[uuid];
  return {
    uuid,
    name,
    network,
    gateway,
    network6,
    gateway6,
    mtu: stored.mtu ?? (vni === undefined ? null : default_overlay_mtu),
    mode: String(connection?.mode ?? ''),
    link: String(connection?.link ?? ''),
    members: state
      .find('instances', `network ${uuid}`)
      .flatMap((instance) => memberships(instance).get(uuid) ?? []),
    ...(stored.dhcp && {
      dhcp: {
        dns_servers,
        dns_domain,
        ...routeChoices(host, stored),
        ...(isRehearsalNetwork(stored) && { isolated: true as const }),
      },
    }),
    ...(vni !== undefined && { overlay: overlayPlan(host, stored, vni) }),
  };
}

export function createPlans(host: HostView): Plans {
  const { state } = host;
  const remembered = new Map<string, readonly string[]>();
  let remembered_index = -1;
  /**
   * Caches the addresses of security groups until the state changes, because many rules and NICs name the
   * same groups.
   */
  const members: typeof memberAddresses = (_state, group, scope) => {
    if (remembered_index !== state.index) remembered.clear();
    remembered_index = state.index;
    const key = `${scope} ${group}`;
    if (!remembered.has(key)) remembered.set(key, memberAddresses(state, group, scope));
    return remembered.get(key)!;
  };
  /**
   * An unchanged instance yields the same objects, so that plans with thousands of members are compared
   * quickly.
   */
  const known = new WeakMap<Instance, Memberships>();
  const memberships = (instance: Instance): Memberships => {
    if (!known.has(instance)) known.set(instance, membershipsOf(instance, host.node_uuid));
    return known.get(instance)!;
  };
  return {
    filter: (attached) => filterPlan(host, attached, members),
    network: (uuid) => networkPlan(host, uuid, memberships),
    host: () => hostPlan(state, host.node_uuid),
    forwarded: () =>
      host.leader() === host.node_uuid && canTunnel(state, host.node_uuid)
        ? state.list('networks').flatMap(({ uuid, forwards = [] }) => (forwards.length > 0 ? [uuid] : []))
        : [],
  };
}
