/** Finds the NICs at the two ends of a connection, for `skein firewall check`. */

import type { Instance, Network, Nic } from '../model.ts';
import { parseRange } from '../networks/addresses.ts';
import { addressesOf, isInNetwork } from '../networks/pool.ts';
import type { TableReader } from '../store/table-reader.ts';
import { nicFilter } from './nic-filter.ts';
import { addressScope, networkOfNic } from './policy.ts';

export interface Endpoint {
  /** The name that is shown: an instance and a NIC index such as `web1:0`, or an IP address. */
  readonly label: string;
  /** Null for an address that no instance has. */
  readonly guest: { readonly instance: Instance; readonly nic: Nic } | null;
  readonly network: Network | undefined;
  readonly addresses: readonly string[];
}

/**
 * One end of a connection as the user has named it: either an IP address in its stored spelling, or the
 * candidate NICs of an instance.
 */
export type NamedEnd = string | readonly Endpoint[];

export function nicEndpoints(state: TableReader, instance: Instance): readonly Endpoint[] {
  return instance.nics.map((nic, index) => ({
    label: `${instance.name}:${index}`,
    guest: { instance, nic },
    network: networkOfNic(state, nic),
    addresses: addressesOf(nic),
  }));
}

/** Until it restarts, a guest keeps the address of a NIC that was changed or removed. */
function formerHolder(state: TableReader, instance: Instance, address: string): readonly Endpoint[] {
  const former = instance.retired?.nics.find((nic) => addressesOf(nic).includes(address));
  if (former === undefined) return [];
  const { nicparams } = instance.nics.find(({ uuid }) => uuid === former.uuid) ?? former;
  const guest = { instance, nic: { ...former, nicparams } };
  return [{ label: instance.name, guest, network: networkOfNic(state, former), addresses: [address] }];
}

/**
 * Returns the NICs that list the address in `extra_sources`, the further addresses from which they may send.
 * Guests that share an address, as with VRRP, usually have the same security groups. Therefore only one NIC
 * is returned for each private network, and one for all other networks.
 */
function extraHolders(state: TableReader, address: string): readonly Endpoint[] {
  const hasIt = (nic: Nic): boolean => nicFilter(nic, undefined).extra_sources.includes(address);
  const ends = state
    .list('instances')
    .filter(({ nics }) => nics.some(hasIt))
    .flatMap((instance) => nicEndpoints(state, instance).filter(({ guest }) => hasIt(guest!.nic)));
  return [...new Map(ends.map((end) => [addressScope(end.network), end])).values()];
}

/** The NICs that have the address. Private networks may overlap, so there can be several. */
function holdersOf(state: TableReader, address: string): readonly Endpoint[] {
  const instances = new Set([
    ...state.list('networks').flatMap(({ uuid }) => state.find('instances', `address ${uuid} ${address}`)),
    ...state.find('instances', 'unmanaged'),
  ]);
  const holders = [...instances].flatMap((instance) => {
    const configured = nicEndpoints(state, instance).filter(({ addresses }) => addresses.includes(address));
    return configured.length > 0 ? configured : formerHolder(state, instance, address);
  });
  return (holders.length > 0 ? holders : extraHolders(state, address)).map((end) => ({
    ...end,
    addresses: [address],
  }));
}

/** Returns the endpoint that a guest in the network `seen_from` reaches at this address. */
export function addressEndpoint(state: TableReader, address: string, seen_from?: Network): Endpoint {
  const is_inside = seen_from?.vni !== undefined && isInNetwork(seen_from, parseRange(address)!);
  const network = is_inside ? seen_from : undefined;
  const holders = holdersOf(state, address);
  const near = holders.find((end) => addressScope(end.network) === addressScope(network));
  return (
    near ??
    (is_inside ? undefined : holders[0]) ?? { label: address, guest: null, network, addresses: [address] }
  );
}

/**
 * Estimates how likely two guests are to use this pair of NICs; lower is likelier. It is only an estimate,
 * because the routing inside the guests is unknown.
 */
function distance([from, to]: readonly [Endpoint, Endpoint]): number {
  const isNeighbor = ({ network }: Endpoint, { addresses }: Endpoint): boolean =>
    network !== undefined && addresses.some((address) => isInNetwork(network, parseRange(address)!));
  if (addressScope(from.network) === addressScope(to.network))
    return isNeighbor(from, to) || isNeighbor(to, from) ? 0 : 1;
  return from.network?.nat && addressScope(to.network) === '' ? 2 : 3;
}

/**
 * Chooses the most likely pair of endpoints for a connection.
 * @throws RangeError if both ends are addresses and several NICs have the source address
 */
export function chooseEndpoints(
  state: TableReader,
  from: NamedEnd,
  to: NamedEnd,
): readonly [Endpoint, Endpoint] {
  const pairs: (readonly [Endpoint, Endpoint])[] = [];
  if (typeof to !== 'string') {
    for (const receiver of to)
      for (const sender of typeof from === 'string' ? [addressEndpoint(state, from, receiver.network)] : from)
        pairs.push([sender, receiver]);
  } else {
    if (typeof from === 'string' && holdersOf(state, from).length > 1)
      throw new RangeError(`several NICs have the address ${from}; name the instance instead`);
    const seen_from = addressEndpoint(state, to).network;
    for (const sender of typeof from === 'string'
      ? [holdersOf(state, from)[0] ?? addressEndpoint(state, from, seen_from)]
      : from)
      pairs.push([sender, addressEndpoint(state, to, sender.network)]);
  }
  return pairs.sort((a, b) => distance(a) - distance(b))[0]!;
}
