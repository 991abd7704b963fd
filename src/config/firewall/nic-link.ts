/**
 * Describes what a NIC requires of its host, so that a node can be asked whether it supports the NIC before
 * it gets the instance.
 */

import type { NicParams } from '../defaults.ts';
import { cluster_key } from '../keys.ts';
import type { Nic, NodeGroup } from '../model.ts';
import { fillNicParams } from '../params.ts';
import type { TableReader } from '../store/table-reader.ts';
import { needsFilter } from './nic-filter.ts';
import { networkOfNic } from './policy.ts';

/** The NIC's parameters in a node group, and the services that it needs from its host. */
export function nicLink(
  state: Pick<TableReader, 'get'>,
  nic: Pick<Nic, 'nicparams' | 'network'>,
  group: Pick<NodeGroup, 'networks'> | null,
  network = networkOfNic(state, nic),
): NicParams & { readonly filtered?: true; readonly dhcp?: true } {
  return {
    ...fillNicParams(state.get('cluster', cluster_key)!, nic, group),
    ...(needsFilter(nic, network) && { filtered: true }),
    ...(network?.dhcp && { dhcp: true }),
  };
}

/**
 * Like {@link nicLink}, but without DHCP. It is for failovers, which a missing DHCP server must not prevent.
 */
export function essentialLink(...args: Parameters<typeof nicLink>): ReturnType<typeof nicLink> {
  const { dhcp: _optional, ...link } = nicLink(...args);
  return link;
}
