/**
 * Builds the query row of a network. The addresses in use are derived from the NICs of the instances. Pure.
 */

import type { StateView } from '../../../config/api.ts';
import type { Network } from '../../../config/model.ts';
import {
  addressText,
  contains,
  countOf,
  isIPv4Value,
  parseRange,
  prefixRange,
  type Range,
  rangeText,
} from '../../../config/networks/addresses.ts';
import { addressesInUse, poolCounts, reservedRanges } from '../../../config/networks/pool.ts';
import { fillNicParams } from '../../../config/params.ts';

/**
 * The size of Ganeti's largest pool, a /16. Up to this size, addresses are listed individually, as in Ganeti.
 */
const max_shown = 65_536n;

export interface NetworkRow extends Network {
  /** The number of free IPv4 addresses, or null if the network has no IPv4 subnet. */
  readonly free_count: number | null;
  readonly reserved_count: number | null;
  /**
   * Has `X` for each IPv4 address that is taken and `.` for each that is free. Null if the network has no
   * IPv4 subnet, or one larger than a /16.
   */
  readonly map: string | null;
  /**
   * The reserved IPv4 addresses, including the network address and the gateway. Clients expect single
   * addresses, so at most 65,536 are listed.
   */
  readonly external_reservations: readonly string[];
  /** All reserved IPv4 addresses, as ranges. */
  readonly reserved_ranges: readonly string[];
  /** All reserved IPv6 addresses, as ranges. */
  readonly reserved_ranges6: readonly string[];
  readonly groups: readonly (readonly [group: string, mode: string, link: string, vlan: string])[];
  /** The names of the instances that have a NIC in the network. */
  readonly instances: readonly string[];
}

export function networkRow(state: StateView, network: Network): NetworkRow {
  const { uuid } = network;
  const members = state.find('instances', `network ${uuid}`);
  const used = addressesInUse(members, uuid);
  const counts = poolCounts(network, used);
  const prefix = network.network === null ? null : prefixRange(network.network);
  const small = prefix !== null && countOf([prefix]) <= max_shown;
  const reserved = reservedRanges(network);
  const reserved4 = reserved.filter(({ first }) => isIPv4Value(first));
  const cluster = state.get('cluster', 'cluster')!;
  return {
    ...network,
    free_count: counts?.free ?? null,
    reserved_count: counts?.reserved ?? null,
    get map() {
      return small ? mapOf(prefix, reserved, used) : null;
    },
    get external_reservations() {
      return valuesOf(reserved4).take(Number(max_shown)).map(addressText).toArray();
    },
    reserved_ranges: reserved4.map(rangeText),
    reserved_ranges6: reserved.filter(({ first }) => !isIPv4Value(first)).map(rangeText),
    groups: state
      .list('groups')
      .filter(({ networks }) => networks?.[uuid] !== undefined)
      .map((group) => {
        const { mode, link, vlan } = fillNicParams(cluster, { nicparams: {}, network: uuid }, group);
        return [group.name, mode, link, vlan] as const;
      }),
    instances: members.map(({ name }) => name).sort(),
  };
}

function* valuesOf(ranges: readonly Range[]): Generator<bigint> {
  for (const { first, last } of ranges) for (let value = first; value <= last; value++) yield value;
}

function mapOf(prefix: Range, reserved: readonly Range[], used: ReadonlyMap<string, unknown>): string {
  const map = Array.from({ length: Number(countOf([prefix])) }, () => '.');
  const taken = [...reserved, ...[...used.keys()].flatMap((ip) => parseRange(ip) ?? [])];
  for (const { first, last } of taken)
    if (contains(prefix, { first, last }))
      map.fill('X', Number(first - prefix.first), Number(last - prefix.first) + 1);
  return map.join('');
}
