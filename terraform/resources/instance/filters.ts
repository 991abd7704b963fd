/** The attributes of a NIC that filter its traffic. This module does no I/O. */

import { parseFilterParams } from '../../../src/config/firewall/filter-params.ts';
import type { FilterParams } from '../../../src/config/firewall/nic-filter.ts';
import { type Attributes, integer, set, text, type Values } from '../../model/attributes.ts';
import { changedEntries } from '../../model/compare.ts';

export type Filter = Readonly<{
  firewall?: readonly string[];
  source_check?: string;
  extra_sources?: readonly string[];
  max_connections?: number;
}>;

/** These attributes have no default, so that a configuration which omits them does not remove a filter. */
const traits = { chosen: true, unfollowed: true } as const;
const spellingOf =
  (key: keyof Filter) =>
  (value: string): string =>
    String(parseFilterParams({ [key]: value })[key]);

export const filter_attributes: Attributes = {
  firewall: set('The names of its security groups, in addition to those of its network.', {
    ...traits,
    refers: ['firewall'],
  }),
  source_check: text(
    'Whether the guest may send only from its own addresses: `true`, `false`, or `"default"` to follow the network.',
    { ...traits, normalize: spellingOf('source_check') },
  ),
  extra_sources: set('Further MAC addresses, IP addresses and prefixes that the guest may send from.', {
    ...traits,
    normalize: spellingOf('extra_sources'),
  }),
  max_connections: integer('The most connections that its filter tracks, or 0 for the default.', traits),
};

export const readFilter = (own: FilterParams): Filter => ({
  firewall: own.firewall?.split('+') ?? [],
  source_check: String(own.source_check ?? 'default'),
  extra_sources: own.extra_sources?.split('+') ?? [],
  max_connections: own.max_connections ?? 0,
});

const paramsOf = ({ firewall, source_check, extra_sources, max_connections }: Filter): Values =>
  parseFilterParams({
    firewall: firewall?.join('+'),
    source_check,
    extra_sources: extra_sources?.join('+'),
    max_connections: max_connections || null,
  });

/** Only what differs is sent, because these parameters need `cluster:modify`. @throws RangeError */
export function filterChanges(before: Filter, after: Filter): Values {
  const changes = Object.entries(changedEntries(paramsOf(before), paramsOf(after), 'default'));
  return Object.fromEntries(changes.filter(([key]) => after[key as keyof Filter] != null));
}
