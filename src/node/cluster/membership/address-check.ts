/**
 * Finds the IP addresses that the cluster has recorded for this node but that are not configured on the host,
 * and suggests a fix.
 */

import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import { ipOfMultiaddr, neededIps } from '../../../config/nodes/node-addresses.ts';
import type { AddressProblem } from '../../../ops/verbs/host-verbs.ts';
import type { Host, Measures } from '../../base/host/host.ts';
import type { HostAdmission } from './host-admission.ts';
import { likelyAddresses } from './own-address.ts';

export interface AddressCheckDeps {
  readonly state: Pick<StateView, 'get' | 'list'>;
  readonly host: Pick<Host, 'addresses' | 'measures'>;
  readonly node_uuid: string;
  readonly admission: Pick<HostAdmission, 'isOnOtherMachine' | 'hasRival'>;
  hasLeader(): boolean;
}

export async function lackedAddresses(
  { hasAddress }: Pick<Measures, 'hasAddress'>,
  ips: readonly string[],
): Promise<readonly string[]> {
  const present = await Promise.all(ips.map((ip) => hasAddress?.(ip) ?? true));
  return ips.filter((_, at) => !present[at]);
}

/** Returns the host's addresses that the administrator may have intended as this node's primary IP. */
function candidates({ state, host }: AddressCheckDeps): readonly string[] {
  const nodes = state.list('nodes');
  const master_ip = state.get('cluster', cluster_key)?.master_ip ?? '';
  const free = (host.addresses?.() ?? []).filter((address) => !address.is(master_ip));
  const peers = nodes.map(({ primary_ip }) => primary_ip);
  return likelyAddresses(free, peers).map(({ ip }) => ip);
}

export async function addressProblems(deps: AddressCheckDeps): Promise<readonly AddressProblem[]> {
  const node = deps.state.get('nodes', deps.node_uuid);
  if (node === undefined) return [];
  const lacked = await lackedAddresses(deps.host.measures, neededIps(node));
  // Check for a cloned host first. It must not be advised to change the node's address to its own, which
  // would take the node over.
  const is_moved = deps.admission.isOnOtherMachine();
  if (deps.admission.hasRival() && (is_moved || lacked.length > 0))
    return [
      {
        is_primary: true,
        reason: 'node-copied',
        text: `this host has a copy of the data directory of node ${node.name}, which is still running at ${node.primary_ip}, so the other nodes refuse it`,
        fix: 'systemctl disable --now skeind',
      },
    ];
  if (is_moved)
    return [
      {
        is_primary: true,
        reason: 'node-copied',
        text: `node ${node.name} was on another machine, so this host is refused until that machine is confirmed to be powered off`,
        fix: `skein node confirm-off ${node.name} (on a node that has a quorum, and only if that machine is off)`,
      },
    ];
  return lacked.map((ip): AddressProblem => {
    if (!node.addresses.some((address) => ipOfMultiaddr(address) === ip))
      return {
        is_primary: false,
        reason: 'address-missing',
        text: `the secondary IP ${ip} is not an address of this host, so its disks cannot be replicated`,
        fix: `skein node modify --secondary-ip ADDRESS ${node.name}`,
      };
    const found = candidates(deps);
    const instead = found.length === 0 ? '' : ` (it has ${found.join(', ')})`;
    const address = found.length === 1 ? found[0] : 'ADDRESS';
    return {
      is_primary: true,
      reason: 'address-missing',
      text: `the primary IP ${ip} is not an address of this host${instead}, so other nodes cannot connect to it`,
      fix: deps.hasLeader()
        ? `skein node modify --primary-ip ${address} ${node.name}`
        : `skein cluster renumber ${node.name}=${address} [NODE=ADDRESS for each other host that has a new address]`,
    };
  });
}
