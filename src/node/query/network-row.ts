/** A network as queries show it. What is in use is counted from the instances' NICs. Pure. */
import {
  addressText,
  contains,
  countOf,
  isIPv4Value,
  parseRange,
  prefixRange,
  type Range,
  rangeText,
} from '../../config/addresses.ts';
import type { StateView } from '../../config/api.ts';
import type { Network } from '../../config/model.ts';
import { fillNicParams } from '../../config/params.ts';
import { addressesInUse, poolCounts, reservedRanges } from '../../config/pool.ts';

/** Ganeti's largest pool, a /16: up to it every address is shown by itself, as Ganeti does. */
const most_shown = 65_536n;

export interface NetworkRow extends Network {
  /** Of IPv4 addresses; null: it has none. */
  readonly free_count: number | null;
  readonly reserved_count: number | null;
  /** `X` for each IPv4 address that is taken, `.` for each that is free; null: it has none, or more than a /16. */
  readonly map: string | null;
  /** Addresses that no instance is given, the network's own and gateways as well: ranges in a network beyond a /16, and of IPv6. */
  readonly external_reservations: readonly string[];
  readonly groups: readonly (readonly [group: string, mode: string, link: string, vlan: string])[];
  /** Names. */
  readonly instances: readonly string[];
}

export function networkRow(state: StateView, network: Network): NetworkRow {
  const { uuid } = network;
  const members = state.find('instances', `network ${uuid}`);
  const used = addressesInUse(members, uuid);
  const counts = poolCounts(network, used);
  const prefix = network.network === null ? null : prefixRange(network.network);
  const small = prefix !== null && countOf([prefix]) <= most_shown;
  const reserved = reservedRanges(network);
  const cluster = state.get('cluster', 'cluster')!;
  return {
    ...network,
    free_count: counts?.free ?? null,
    reserved_count: counts?.reserved ?? null,
    get map() {
      return small ? mapOf(prefix, reserved, used) : null;
    },
    get external_reservations() {
      return reserved.flatMap((range) =>
        small && isIPv4Value(range.first) ? valuesOf(range).map(addressText) : [rangeText(range)],
      );
    },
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

function valuesOf({ first, last }: Range): readonly bigint[] {
  return Array.from({ length: Number(last - first) + 1 }, (_, at) => first + BigInt(at));
}

function mapOf(prefix: Range, reserved: readonly Range[], used: ReadonlyMap<string, unknown>): string {
  const map = Array.from({ length: Number(countOf([prefix])) }, () => '.');
  const taken = [...reserved, ...[...used.keys()].flatMap((ip) => parseRange(ip) ?? [])];
  for (const { first, last } of taken)
    if (contains(prefix, { first, last }))
      map.fill('X', Number(first - prefix.first), Number(last - prefix.first) + 1);
  return map.join('');
}
