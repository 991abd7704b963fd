/** Finds the instances whose traffic is filtered by security groups or source address checks. */

import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { isBlocked, nicFilter } from './nic-filter.ts';

/** Returns the instances with a NIC that is in the security group, directly or through its network. */
export function memberInstances(
  state: Pick<TableReader, 'list' | 'find'>,
  group: string,
): readonly Instance[] {
  const networks = state.list('networks').filter(({ firewall }) => firewall?.includes(group));
  const inheriting = networks.flatMap(({ uuid }) => state.find('instances', `network ${uuid}`));
  return [...new Set([...state.find('instances', `firewall ${group}`), ...inheriting])];
}

/** Whether any of its NICs has a security group or source checks, by itself or through its network. */
export function hasFilters(state: Pick<TableReader, 'get'>, { nics }: Pick<Instance, 'nics'>): boolean {
  return nics.some((nic) => {
    const { groups, source_check } = nicFilter(nic, state.get('networks', nic.network ?? ''));
    return groups.length > 0 || source_check || isBlocked(nic);
  });
}
