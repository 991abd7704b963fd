/** Finds the instances that a security group applies to. */

import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

/** Those with a NIC that has the group, by itself or through its network. */
export function memberInstances(
  state: Pick<TableReader, 'list' | 'find'>,
  group: string,
): readonly Instance[] {
  const networks = state.list('networks').filter(({ firewall }) => firewall?.includes(group));
  const inheriting = networks.flatMap(({ uuid }) => state.find('instances', `network ${uuid}`));
  return [...new Set([...state.find('instances', `firewall ${group}`), ...inheriting])];
}
