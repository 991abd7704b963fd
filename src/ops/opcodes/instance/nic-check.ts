/**
 * Validates the networks, addresses, packet filters and rate limits of an instance's NICs before anything is
 * changed.
 */

import type { StateView } from '../../../config/api.ts';
import { checkNicFilters, type FilterView } from '../../../config/firewall/check-filters.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import type { Cluster, Instance, Nic, NodeGroup } from '../../../config/model.ts';
import { parseRange } from '../../../config/networks/addresses.ts';
import { namesRates, ratesIn } from '../../../config/networks/nic-rates.ts';
import { addressesOf, isInNetwork, isWish, reservedRanges } from '../../../config/networks/pool.ts';
import { fillNicParams } from '../../../config/params.ts';
import { because, invalidParameter } from '../../../errors/error-info.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, groupOfNode, needNetwork } from '../common/lookup.ts';
import { asOpError } from '../common/refusals.ts';

/**
 * Checks the NICs' networks and addresses. A conflict with another instance's address is detected later, when
 * the NICs are committed.
 * @param conflicts_check Also refuses reserved addresses, and addresses of a network that the NIC is not in.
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
      throw new OpError(
        'OpPrereqError',
        `${text}; connect it: skein network connect ${name}`,
        'wrong_input',
        invalidParameter('network'),
      );
    }
    if (lacksRoute(clusterOf(state), group, hypervisor, nic))
      throw wrongInput('a routed NIC needs an IP address (ip=ADDRESS)', invalidParameter('ip'));
    for (const ip of conflicts_check ? addressesOf(nic) : [])
      if (!isWish(ip)) checkAddress(state, group, nic, ip);
  }
  checkNicRates(clusterOf(state), group, nics);
}

/**
 * @throws OpError if a NIC names a security group that does not exist, or needs a filter that it cannot have
 */
export function checkFilters(
  state: StateView,
  instance: Pick<Instance, 'name' | 'hypervisor' | 'nics' | 'retired'>,
  cluster: Cluster = clusterOf(state),
): void {
  const view: FilterView = {
    get: (table, key) => state.get(table, key),
    values: (table) => state.list(table),
    cluster: () => cluster,
  };
  asOpError(() => checkNicFilters(view, instance));
}

type Limited = Pick<Nic, 'nicparams' | 'network'>;

/**
 * Whether the NIC has a rate limit in mode `user`. QEMU's user-mode network has no interface on the host that
 * could be limited.
 */
function cannotLimit(
  cluster: Pick<Cluster, 'nicparams'>,
  group: Pick<NodeGroup, 'networks'> | null,
  nic: Limited,
): boolean {
  const filled = fillNicParams(cluster, nic, group);
  return filled.mode === 'user' && ratesIn(filled) !== undefined;
}

/** @throws OpError if a NIC would have a rate limit, its own or an inherited one, that it cannot have */
export function checkNicRates(
  cluster: Cluster,
  group: Pick<NodeGroup, 'networks'> | null,
  nics: readonly Limited[],
): void {
  if (nics.some((nic) => cannotLimit(cluster, group, nic)))
    throw wrongInput(
      'a NIC in mode user cannot have a rate limit; add rate_in=none,rate_out=none, or use another mode',
    );
  // The state machine would refuse this too, but only after disks have been created or the NIC has been
  // unplugged.
  if (cluster.feature_level < 3 && nics.some(({ nicparams }) => namesRates(nicparams)))
    throw new OpError(
      'OpPrereqError',
      `a rate limit of a NIC needs feature level 3, but the cluster is at level ${cluster.feature_level}; run skein cluster upgrade`,
      'wrong_state',
    );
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

/**
 * Checks that every instance can still start with the cluster's new NIC defaults.
 * @throws OpError `wrong_input`
 */
export function checkNicDefaults(state: StateView, defaults: Pick<Cluster, 'nicparams'>): void {
  const cluster = { ...clusterOf(state), nicparams: defaults.nicparams };
  for (const instance of state.list('instances')) {
    checkFilters(state, instance, cluster);
    const { name, hypervisor, nics, owner } = instance;
    const limited = nics.findIndex((nic) => cannotLimit(defaults, groupOfNode(state, owner.node), nic));
    if (limited >= 0)
      throw wrongInput(
        `NIC ${limited} of instance ${name} would have a rate limit in mode user, which is not possible; set its rate_in and rate_out to none first`,
      );
    // The group is not needed here, because a NIC in a network does not inherit its mode from the cluster.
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
        because('address-unavailable', { address: ip }),
      );
    return;
  }
  const owner = Object.keys(group?.networks ?? {})
    .map((uuid) => needNetwork(state, uuid))
    .find((network) => network.vni === undefined && isInNetwork(network, range));
  if (owner !== undefined)
    throw new OpError(
      'OpPrereqError',
      `address ${ip} belongs to network ${owner.name}, but the NIC is not in that network; add network=${owner.name}, or use --no-conflicts-check`,
      'wrong_state',
      because('address-unavailable', { address: ip }),
    );
}
