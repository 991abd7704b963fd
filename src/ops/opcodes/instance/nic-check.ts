/** What speaks against the networks and addresses of an instance's NICs, before anything is changed. */

import { parseRange } from '../../../config/addresses.ts';
import type { StateView } from '../../../config/api.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Cluster, Nic, NodeGroup } from '../../../config/model.ts';
import { fillNicParams } from '../../../config/params.ts';
import { addressesOf, isInNetwork, isWish, reservedRanges } from '../../../config/pool.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needNetwork } from '../common/lookup.ts';

/**
 * Whether an address is another instance's is seen when the NICs are entered.
 * @param conflicts_check also refuse what is reserved, and addresses of a network that the NIC is not in
 */
export function checkNics(
  state: StateView,
  group: NodeGroup | null,
  hypervisor: string,
  nics: readonly Nic[],
  conflicts_check: boolean,
): void {
  for (const nic of nics) {
    if (nic.network !== null && group?.networks?.[nic.network] === undefined) {
      const { name } = needNetwork(state, nic.network);
      const text = `network ${name} is not connected to node group ${group?.name ?? '?'}`;
      throw new OpError('OpPrereqError', `${text}; connect it: skein network connect ${name}`, 'wrong_input');
    }
    if (lacksRoute(clusterOf(state), group, hypervisor, nic))
      throw wrongInput('a routed NIC needs an IP address (ip=ADDRESS)');
    for (const ip of conflicts_check ? addressesOf(nic) : [])
      if (!isWish(ip)) checkAddress(state, group, nic, ip);
  }
}

function lacksRoute(
  cluster: Pick<Cluster, 'nicparams'>,
  group: NodeGroup | null,
  hypervisor: string,
  nic: Nic,
): boolean {
  const routed = hypervisorHas(hypervisor, 'network') && fillNicParams(cluster, nic, group).mode === 'routed';
  return routed && addressesOf(nic).length === 0;
}

/** New defaults of the cluster must leave every instance able to start. @throws OpError `wrong_input` */
export function checkNicDefaults(state: StateView, defaults: Pick<Cluster, 'nicparams'>): void {
  for (const { name, hypervisor, nics } of state.list('instances')) {
    // Without a group: a NIC in a network inherits no mode from the cluster.
    const at = nics.findIndex((nic) => lacksRoute(defaults, null, hypervisor, nic));
    if (at >= 0)
      throw wrongInput(
        `NIC ${at} of instance ${name} would become routed but has no IP address; set its ip or its mode first`,
      );
  }
}

function checkAddress(state: StateView, group: NodeGroup | null, nic: Nic, ip: string): void {
  const range = parseRange(ip)!;
  if (nic.network !== null) {
    const network = needNetwork(state, nic.network);
    const taken = reservedRanges(network).some(
      ({ first, last }) => first <= range.last && range.first <= last,
    );
    if (taken)
      throw new OpError(
        'OpPrereqError',
        `address ${ip} is reserved in network ${network.name}; use another address, or --no-conflicts-check`,
        'resource_not_unique',
      );
    return;
  }
  const owner = Object.keys(group?.networks ?? {})
    .map((uuid) => needNetwork(state, uuid))
    .find((network) => isInNetwork(network, range));
  if (owner !== undefined)
    throw new OpError(
      'OpPrereqError',
      `address ${ip} belongs to network ${owner.name}, but the NIC is not in that network; add network=${owner.name}, or use --no-conflicts-check`,
      'wrong_state',
    );
}
