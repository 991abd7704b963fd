/**
 * Checks that refuse a NIC filter (security groups, source checks, DHCP) that no host could enforce. Every
 * check throws `Refused` if it fails.
 */

import { hypervisorHas } from '../hypervisors/index.ts';
import { checkLevel } from '../levels.ts';
import type { Cluster, Instance, Network, NodeGroup, Params } from '../model.ts';
import { overlay_mode } from '../networks/network-schemas.ts';
import { heldNics } from '../networks/pool.ts';
import { fillNicParams } from '../params.ts';
import { sameData } from '../store/canonical.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, refuseRangeError, shown } from '../store/refused.ts';
import { isFilterName, namesFilters, onlyFilters, parseFilterParams } from './filter-params.ts';
import { isBlocked, needsFilter, ownGroups } from './nic-filter.ts';
import { networkOfNic } from './policy.ts';

/** The access that the checks need. Both a command's draft and an opcode's view of the state provide it. */
export interface FilterView extends Pick<Draft, 'get' | 'cluster'> {
  values(table: 'groups'): Iterable<NodeGroup>;
}

type Guest = Pick<Instance, 'name' | 'hypervisor' | 'nics' | 'retired'>;

const filtered_modes: readonly unknown[] = ['bridged', 'routed', overlay_mode];
const needs_mode = 'security groups, source checks and DHCP need the mode bridged or routed';

export function needSecurityGroups(state: Pick<Draft, 'get'>, names: readonly string[]): void {
  for (const name of names)
    if (state.get('security_groups', name) === undefined)
      refuse('not-found', `there is no security group ${shown(name)}; create it with skein firewall add`);
}

function refuseOverlayMode({ mode }: Params): void {
  if (mode === overlay_mode)
    refuse('invalid', 'the mode overlay cannot be set; create a network with skein network add --overlay');
}

/** Checks the NIC parameters that the cluster or a network's connection passes on to NICs. */
export function checkInheritedParams(nicparams: Params): void {
  refuseOverlayMode(nicparams);
  const name = Object.keys(nicparams).find(isFilterName);
  if (name !== undefined)
    refuse('invalid', `${name} cannot be a default; set it on a NIC, or see skein network modify --help`);
}

/**
 * Checks that the network has a mode that supports filters in every node group to which it is connected. Thus
 * neither a failover nor a change of node group can remove a filter.
 */
function checkConnections(view: FilterView, network: Network, subject: string): void {
  for (const group of view.values('groups')) {
    if (group.networks?.[network.uuid] === undefined) continue;
    const { mode } = fillNicParams(view.cluster(), { nicparams: {}, network: network.uuid }, group);
    if (!filtered_modes.includes(mode))
      refuse(
        'invalid',
        `${subject} would have the mode ${mode} in node group ${group.name}, but ${needs_mode}`,
      );
  }
}

/**
 * Refuses a filter that the instance's hypervisor or the NIC's mode does not support.
 * @param cluster the cluster as it will be after the command
 */
export function checkFilterSupport(
  view: FilterView,
  instance: Guest,
  cluster: Pick<Cluster, 'nicparams'> = view.cluster(),
): void {
  const { name, hypervisor, nics } = instance;
  for (const [index, held] of heldNics(instance).entries()) {
    // A running guest keeps a changed NIC's former link, but gets its new filter at once.
    const nic = nics.find(({ uuid }) => uuid === held.uuid) ?? held;
    const network = networkOfNic(view, held);
    if (!needsFilter(nic, network)) continue;
    if (hypervisorHas(hypervisor, 'network') && !hypervisorHas(hypervisor, 'filter'))
      refuse(
        'invalid',
        `instance ${name} uses the hypervisor ${hypervisor}, which does not support security groups, source checks, DHCP or private networks`,
      );
    const subject =
      index < nics.length
        ? `NIC ${index} of instance ${name}`
        : `until it restarts, a NIC of instance ${name}`;
    if (network !== undefined) checkConnections(view, network, subject);
    const mode = network === undefined ? fillNicParams(cluster, held).mode : held.nicparams['mode'];
    if (mode !== undefined && !filtered_modes.includes(mode))
      refuse('invalid', `${subject} would have the mode ${mode}, but ${needs_mode}`);
  }
}

/** Checks an instance whose NICs are new or have changed. */
export function checkNicFilters(view: FilterView, instance: Guest): void {
  for (const [index, nic] of instance.nics.entries()) {
    refuseOverlayMode(nic.nicparams);
    if (namesFilters(nic.nicparams)) {
      checkLevel('filtering the traffic of a NIC', view.cluster().feature_level);
      if (isBlocked(nic)) checkLevel('a NIC whose security group is missing', view.cluster().feature_level);
      const stored = refuseRangeError(() => parseFilterParams(nic.nicparams));
      if (!sameData(stored, onlyFilters(nic.nicparams)))
        refuse('invalid', `the filter parameters of NIC ${index} must be spelled ${shown(stored)}`);
      needSecurityGroups(view, ownGroups(nic));
    }
  }
  checkFilterSupport(view, instance);
}

/**
 * Checks a network and its instances after the network or one of its connections was written to the draft.
 */
export function checkNetworkFilters(draft: Draft, network: Network): void {
  if (needsFilter({ nicparams: {} }, network)) checkConnections(draft, network, `network ${network.name}`);
  for (const instance of draft.find('instances', `network ${network.uuid}`))
    checkFilterSupport(draft, instance);
}
