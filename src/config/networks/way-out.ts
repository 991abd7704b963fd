/**
 * Decides which of a guest's networks give it a default route and a name server. DHCP, cloud-init and
 * skein-debian follow it. Pure.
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

/** What a NIC's network does not give to this guest. */
export type Withheld = Readonly<Record<'gateway' | 'gateway6' | 'name_server', boolean>>;

export function attachmentOf(state: Pick<StateView, 'get'>, nic: Nic): Attachment {
  return { network: state.get('networks', nic.network ?? ''), addresses: addressesOf(nic) };
}

const isIpv6 = (address: string): boolean => address.includes(':');

/** A link that Skein does not manage is taken to have a router. */
function leadsOut({ network, addresses }: Attachment, family: 4 | 6): boolean {
  const has_address = addresses.some((address) => isIpv6(address) === (family === 6));
  if (network?.vni !== undefined)
    return family === 4 && has_address && network.nat === true && !network.no_route?.includes('gateway');
  if (addresses.length === 0) return family === 4;
  return has_address && network?.[family === 4 ? 'gateway' : 'gateway6'] !== null;
}

/** Its answers need the gateway. Any guest may hold a reserved address. */
function mayBeForwardedTo({ forwards = [], reserved }: Network, addresses: readonly string[]): boolean {
  return forwards.some(
    ({ address }) =>
      addresses.includes(address) ||
      reserved.some((range) => contains(parseRange(range), parseRange(address)!)),
  );
}

/**
 * A guest without any way out keeps its routes, so that NAT or a forward works at once when it is added.
 * @param all the guest's NICs, which may include `own`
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

/** The address that other machines are most likely to reach. Among equals, IPv4 comes first. */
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
