/**
 * The NIC parameters that filter a guest's traffic. They need feature level 4, and only a NIC itself can have
 * them.
 */

import type { Network, Nic } from '../model.ts';

export interface FilterParams {
  /** Names of security groups, joined by `+`. They apply in addition to those of the NIC's network. */
  readonly firewall?: string;
  /**
   * Further groups that the NIC must have, but that this cluster lacks. Until they exist, the NIC drops all
   * traffic. This needs feature level 5.
   */
  readonly missing_firewall?: string;
  /**
   * Whether the guest may only send from its own addresses. If this is absent, the setting of the NIC's
   * network applies.
   */
  readonly source_check?: boolean;
  /** Further MAC addresses, IP addresses and prefixes that the guest may send from, joined by `+`. */
  readonly extra_sources?: string;
  readonly max_connections?: number;
}

export const default_max_connections = 65_536;

/** The filter settings that apply to a NIC, including those that it inherits from its network. */
export interface NicFilter {
  readonly groups: readonly string[];
  readonly source_check: boolean;
  readonly extra_sources: readonly string[];
  readonly max_connections: number;
}

const items = (list = ''): readonly string[] => (list === '' ? [] : list.split('+'));

/** The security groups that the NIC names itself. */
export const ownGroups = ({ nicparams }: Pick<Nic, 'nicparams'>): readonly string[] =>
  items((nicparams as FilterParams).firewall);

export const missingGroups = ({ nicparams }: Pick<Nic, 'nicparams'>): readonly string[] =>
  items((nicparams as FilterParams).missing_firewall);

export const isBlocked = (nic: Pick<Nic, 'nicparams'>): boolean => missingGroups(nic).length > 0;

export function nicFilter(
  nic: Pick<Nic, 'nicparams'>,
  network: Pick<Network, 'firewall' | 'source_check'> | undefined,
): NicFilter {
  const own = nic.nicparams as FilterParams;
  return {
    groups: [...new Set([...(network?.firewall ?? []), ...ownGroups(nic)])].sort(),
    source_check: own.source_check ?? network?.source_check ?? false,
    extra_sources: items(own.extra_sources),
    max_connections: own.max_connections ?? default_max_connections,
  };
}

/** Whether the NIC's traffic must pass through a filter on its host. */
export function needsFilter(nic: Pick<Nic, 'nicparams'>, network: Network | undefined): boolean {
  const { groups, source_check } = nicFilter(nic, network);
  if (isBlocked(nic)) return true;
  return groups.length > 0 || source_check || network?.dhcp === true || network?.vni !== undefined;
}
