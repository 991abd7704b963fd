/**
 * Parses the parameters of a NIC that filter its traffic (security groups, source address checks and the
 * connection limit), and separates them from its other parameters.
 */

import { invalidParameter, withInfo } from '../../errors/error-info.ts';
import { addressValue, prefixRange } from '../networks/addresses.ts';
import { isRateName } from '../networks/nic-rates.ts';
import { shown } from '../store/refused.ts';
import type { Params } from '../value-types.ts';
import { checkGroupName, parseAddresses } from './rule.ts';

export const filter_names = [
  'firewall',
  'source_check',
  'extra_sources',
  'max_connections',
  'missing_firewall',
] as const;
export const max_nic_groups = 16;
export const connection_limits = { least: 256, most: 262_144 } as const;

type FilterName = (typeof filter_names)[number];

export const isFilterName = (name: string): name is FilterName => filter_names.some((each) => each === name);

export const namesFilters = (nicparams: object): boolean => Object.keys(nicparams).some(isFilterName);

/**
 * Whether a NIC parameter is a rate limit or a filter. Hosts can change these for a running guest, which
 * notices no change of its NIC.
 */
export const isTrafficName = (name: string): boolean => isRateName(name) || isFilterName(name);

const keeping =
  (keeps: (name: string) => boolean) =>
  <T>(nicparams: Readonly<Record<string, T>>): Record<string, T> =>
    Object.fromEntries(Object.entries(nicparams).filter(([name]) => keeps(name)));

export const onlyFilters = keeping(isFilterName);
export const onlyTraffic = keeping(isTrafficName);
export const withoutTraffic = keeping((name) => !isTrafficName(name));

function parseList(text: string, most: number, parseItem: (item: string) => string): string | null {
  if (text === '' || text.toLowerCase() === 'none') return null;
  const items = new Set(text.split('+').map(parseItem));
  if (items.size > most) throw new RangeError(`expected at most ${most} items`);
  return [...items].sort().join('+');
}

function parseGroup(name: string): string {
  const problem = checkGroupName(name);
  if (problem !== null) throw new RangeError(problem);
  return name;
}

function parseSource(typed: string): string {
  const text = typed.toLowerCase();
  if (/^[\da-f][02468ace](:[\da-f]{2}){5}$/.test(text)) return text;
  const spelled = (addressValue(text) ?? prefixRange(text)) === null ? null : parseAddresses(text);
  if (spelled !== null) return spelled;
  throw new RangeError(
    `${shown(typed)} is not a unicast MAC address, an IP address or a prefix without host bits`,
  );
}

/** The parser of each parameter. It returns the value to store, or null if nothing should be stored. */
const parsers: Readonly<Record<FilterName, (text: string) => Params[string]>> = {
  firewall: (text) => parseList(text, max_nic_groups, parseGroup),
  // The limit is doubled, because a copy of an instance from another cluster also lists the security groups
  // that the original inherited from its network.
  missing_firewall: (text) => parseList(text, 2 * max_nic_groups, parseGroup),
  extra_sources: (text) => parseList(text, 64, parseSource),
  source_check(text) {
    if (!/^(yes|true|no|false)$/i.test(text)) throw new RangeError('expected yes, no or default');
    return /^(yes|true)$/i.test(text);
  },
  max_connections(text) {
    const { least, most } = connection_limits;
    if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
    throw new RangeError(`expected a number from ${least} to ${most}, or default`);
  },
};

/** Returns the filter parameters among `given` in their stored spelling. @throws RangeError */
export function parseFilterParams(given: Readonly<Record<string, unknown>>): Params {
  const stored: Record<string, Params[string]> = {};
  for (const name of filter_names) {
    const value = given[name] ?? 'default';
    try {
      if (typeof value === 'object') throw new RangeError('expected a single value; join several with +');
      const parsed = value === 'default' ? null : parsers[name](String(value));
      if (parsed !== null) stored[name] = parsed;
    } catch (error) {
      throw withInfo(
        new RangeError(`invalid ${name} ${shown(value)}: ${(error as Error).message}`),
        invalidParameter(name),
      );
    }
  }
  return stored;
}
