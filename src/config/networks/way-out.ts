/**
 * Decides which of a guest's networks give it a default route and a name server. The DHCP server, cloud-init
 * and the OS definition skein-debian all use this decision. The functions have no side effects.
 */
import type { StateView } from '../api.ts';
import type { Network, Nic } from '../model.ts';
import { contains, parseRange } from './addresses.ts';
import { type GatewayKey, gateway_keys } from './network-schemas.ts';
import { addressesOf } from './pool.ts';

export interface Attachment {
  readonly network: Network | undefined;
  readonly addresses: readonly string[];
}

/**
 * Which settings of a NIC's network are not passed on to this guest. True means that the setting is withheld.
 */
export type Withheld = Readonly<Record<'gateway' | 'gateway6' | 'name_server', boolean>>;

export function attachmentOf(state: Pick<StateView, 'get'>, nic: Nic): Attachment {
  return { network: state.get('networks', nic.network ?? ''), addresses: addressesOf(nic) };
}

const isIpv6 = (address: string): boolean => address.includes(':');

/**
 * Whether this NIC gives the guest a route to the outside in this IP version. A link that Skein does not
 * manage is assumed to have a router.
 */
function leadsOut({ network, addresses }: Attachment, family: 4 | 6): boolean {
  const has_address = addresses.some((address) => isIpv6(address) === (family === 6));
  if (network?.vni !== undefined)
    return family === 4 && has_address && network.nat === true && !network.no_route?.includes('gateway');
  if (addresses.length === 0) return family === 4;
  return has_address && network?.[family === 4 ? 'gateway' : 'gateway6'] !== null;
}

/**
 * Whether a port forward may lead to this guest, which then needs the network's gateway for its replies. A
 * forward to a reserved address counts too, because any guest may use such an address.
 */
function mayBeForwardedTo({ forwards = [], reserved }: Network, addresses: readonly string[]): boolean {
  return forwards.some(
    ({ address }) =>
      addresses.includes(address) ||
      reserved.some((range) => contains(parseRange(range), parseRange(address)!)),
  );
}

/**
 * Decides which gateways and name server a private network withholds from a guest, so that the guest uses
 * another NIC to reach the outside. A guest without any such NIC keeps its routes, so that NAT or a port
 * forward works as soon as it is added.
 * @param all All of the guest's NICs. The list may include `own`.
 */
export function withheldFrom(own: Attachment, all: readonly Attachment[]): Withheld {
  const { network, addresses } = own;
  if (network?.vni === undefined) return { gateway: false, gateway6: false, name_server: false };
  const { nat = false, no_route = [] } = network;
  const hasWayOut = (family: 4 | 6): boolean => all.some((each) => leadsOut(each, family));
  return {
    gateway: no_route.includes('gateway') || (!nat && hasWayOut(4) && !mayBeForwardedTo(network, addresses)),
    gateway6: no_route.includes('gateway6') || hasWayOut(6),
    name_server: !nat && (hasWayOut(4) || hasWayOut(6)),
  };
}

/** For each of a guest's NICs, the gateways that give it no default route. */
export function withheldGateways(
  state: Pick<StateView, 'get'>,
  nics: readonly Nic[],
): readonly GatewayKey[][] {
  const all = nics.map((nic) => attachmentOf(state, nic));
  return all.map((own) => gateway_keys.filter((key) => withheldFrom(own, all)[key]));
}

/**
 * Returns the guest's address that other machines are most likely to reach, or null if it has none. If two
 * are equally likely, IPv4 is preferred.
 */
export function preferredAddress(all: readonly Attachment[]): string | null {
  function distance({ network }: Attachment, address: string): number {
    if (address.startsWith('169.254.')) return 4;
    if (network?.vni !== undefined) return network.nat ? 2 : 3;
    return network?.gateway === null && network.gateway6 === null ? 1 : 0;
  }
  const ranked = all.flatMap((nic) =>
    nic.addresses.map((address) => ({ address, rank: 2 * distance(nic, address) + Number(isIpv6(address)) })),
  );
  return ranked.toSorted((a, b) => a.rank - b.rank)[0]?.address ?? null;
}
