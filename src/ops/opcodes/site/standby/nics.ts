/**
 * Pure functions that map the NICs of a replicated instance to the networks of this cluster (site), for its
 * stopped copy here (the standby). The NICs come from a recovery point, a backup that the other site has
 * sent, which is not trusted.
 */

import type { StateView } from '../../../../config/api.ts';
import { onlyTraffic, parseFilterParams, withoutTraffic } from '../../../../config/firewall/filter-params.ts';
import { blockedText, withFoundGroups, withGroups } from '../../../../config/firewall/missing-groups.ts';
import { missingGroups, nicFilter, ownGroups } from '../../../../config/firewall/nic-filter.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Network, Nic, Params } from '../../../../config/model.ts';
import { contains, parseRange } from '../../../../config/networks/addresses.ts';
import { onlyRates } from '../../../../config/networks/nic-rates.ts';
import {
  addressesOf,
  isInNetwork,
  isWish,
  nextFree,
  reservedRanges,
} from '../../../../config/networks/pool.ts';
import { fillNicParams } from '../../../../config/params.ts';
import { mayJoin } from '../../../../config/projects/group-trust.ts';
import type { GuestSettings } from '../../../../config/sites/guest-settings.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { shellWord } from '../../../../text/escape.ts';
import { shorten, wrongInput } from '../../../params.ts';
import type { InstanceBackup } from '../../../verbs/export-verbs.ts';
import { clusterOf, findNetwork } from '../../common/lookup.ts';
import { checkNicParams } from '../../common/param-check.ts';
import { asOpError } from '../../common/refusals.ts';
import { eachFamily, type NicRequest, readNic } from '../../instance/instance-spec.ts';

export type SentNic = InstanceBackup['nics'][number] & GuestSettings['nics'][number];

export interface NicScene {
  readonly state: StateView;
  readonly site: Pick<Site, 'name' | 'networks'>;
  /** The UUID of the instance. */
  readonly uuid: string;
  readonly project: string | null;
  warn(text: string): void;
}

interface Connection {
  readonly network?: Network;
  readonly params: Params;
}

/**
 * Chooses the NIC's network or link. Without an entry in the site's network map, a NIC can use only a network
 * of the same name, or the default link.
 */
function connectionOf({ state, site }: NicScene, nic: SentNic): Connection {
  const cluster = clusterOf(state);
  const usual: Params = { ...fillNicParams(cluster, { nicparams: {} }) };
  const vlan = String(nic.nicparams['vlan'] ?? '');
  const key = nic.network ?? `${nic.link}${vlan}`;
  if (Object.hasOwn(site.networks, key)) {
    const to = site.networks[key]!;
    const network = findNetwork(state, to);
    if (network) return { network, params: {} };
    // A bridge name may contain a dot too, so a VLAN suffix is split off only if the original NIC has a VLAN.
    const [, link = to, tags = ''] = (vlan && /^(.+?)([.:][\d:]+)$/.exec(to)) || [];
    return {
      params: checkNicParams({ link, vlan: tags, ...(usual['mode'] === 'user' && { mode: 'bridged' }) }),
    };
  }
  const network = state.list('networks').find(({ name }) => name === nic.network);
  if (network && network.name !== cluster.instance_communication_network) return { network, params: {} };
  const is_usual = Object.entries(withoutTraffic(nic.nicparams)).every(
    ([name, value]) => usual[name] === value,
  );
  if (nic.network === null && is_usual) return { params: {} };
  throw wrongInput(
    `the standby's site has no network for ${shorten(key)}; choose one there: skein site modify --network ${shellWord(`${key}=NETWORK`)} ${site.name}`,
  );
}

function addressesIn(
  scene: NicScene,
  network: Network,
  { ips }: SentNic,
  had: Nic | undefined,
): readonly string[] {
  const kept = ips.filter((ip) => {
    const range = parseRange(ip);
    if (range === null || !isInNetwork(network, range)) return false;
    if (reservedRanges(network).some((reserved) => contains(reserved, range))) return false;
    return scene.state
      .find('instances', `address ${network.uuid} ${ip}`)
      .every(({ uuid }) => uuid === scene.uuid);
  });
  const lost = ips.filter((ip) => !kept.includes(ip));
  if (lost.length > 0) scene.warn(`it cannot keep the address ${lost.join(', ')} in network ${network.name}`);
  if (kept.length > 0) return kept;
  if (had?.network === network.uuid && had.ip !== null) return addressesOf(had);
  return ips.length > 0 ? eachFamily(network).filter((wish) => hasFree(scene, network, wish)) : [];
}

/**
 * Whether the pool has a free address. Other instances may have used it up, and a guest without an address is
 * better than no guest.
 */
function hasFree({ state }: NicScene, network: Network, wish: string): boolean {
  const isUsed = (ip: string): boolean => state.find('instances', `address ${network.uuid} ${ip}`).length > 0;
  return isWish(wish) && nextFree(network, isUsed, wish) !== null;
}

/**
 * Returns the addresses of a NIC that is in no network. A routed NIC does not get the sent addresses, because
 * its host routes them to the guest, so the other site could hijack any address.
 */
function addressesOnLink(
  { state }: NicScene,
  nicparams: Params,
  nic: SentNic,
  had: Nic | undefined,
): readonly string[] {
  if (fillNicParams(clusterOf(state), { nicparams }).mode !== 'routed') return nic.ips;
  if (had?.ip) return addressesOf(had);
  throw wrongInput(
    `NIC ${nic.mac} would be routed, so its address must be in a network; map its link to one with skein site modify --network`,
  );
}

/**
 * Returns the NIC's security group parameters. A new group is recorded as missing, and the same Raft log
 * entry attaches it if it exists. The job therefore cannot fail if the group is removed in the meantime.
 */
function groupsOf(
  { state, site, project, warn }: NicScene,
  nic: SentNic,
  network: Network | undefined,
  had: Nic | undefined,
): Params {
  const wanted = nic.groups.filter((name) => !network?.firewall?.includes(name));
  if (!levelHas(clusterOf(state).feature_level, 'a NIC whose security group is missing')) {
    const missing = wanted.find((name) => state.get('security_groups', name) === undefined);
    if (missing === undefined) return withGroups({}, wanted, []);
    throw wrongInput(
      `the standby's site has no security group ${shorten(missing)}; create it there with skein firewall add`,
    );
  }
  const groups = state.list('security_groups');
  const kept = (had ? ownGroups(had) : []).filter(
    (name) => wanted.includes(name) && mayJoin(groups, name, project ?? undefined),
  );
  const nicparams = withGroups(
    {},
    kept,
    wanted.filter((name) => !kept.includes(name)),
  );
  const missing = missingGroups(withFoundGroups(groups, project ?? undefined, { nicparams }));
  if (missing.length > 0)
    warn(
      `${blockedText(nic.mac)}, because the standby's site has no security group ${shorten(missing.join(', '))} that it may use; see skein site compare ${site.name} there`,
    );
  return nicparams;
}

/**
 * Returns the NIC's rate limits and packet filters. Restrictions are replicated, but exemptions from them are
 * not. Exemptions that this site's administrator has granted are kept.
 */
function trafficOf(
  scene: NicScene,
  nic: SentNic,
  network: Network | undefined,
  had: Nic | undefined,
): Params {
  const local = withGroups(onlyTraffic(had?.nicparams ?? {}), [], []);
  const filters = {
    ...groupsOf(scene, nic, network, had),
    max_connections: nic.nicparams['max_connections'],
    ...((nic.source_check || scene.project !== null) && { source_check: true }),
  };
  const nicparams = {
    ...checkNicParams(onlyRates(nic.nicparams)),
    ...asOpError(() => parseFilterParams(filters)),
    ...local,
  };
  const is_exempt = nic.nicparams['source_check'] === false || nic.nicparams['extra_sources'];
  if (is_exempt && nicFilter({ nicparams }, network).source_check && !local['extra_sources'])
    scene.warn(`NIC ${nic.mac} lacks the original's exemption from source checks`);
  return nicparams;
}

/** @param had The standby's existing NIC with this MAC address, if any. */
export function mapNic(scene: NicScene, nic: SentNic, index: number, had: Nic | undefined): NicRequest {
  const { name, mac } = readNic({ name: nic.name, mac: nic.mac }, index);
  const { network, params } = connectionOf(scene, nic);
  const mode = network === undefined && had?.nicparams['mode'];
  const nicparams = { ...params, ...(mode && { mode }), ...trafficOf(scene, nic, network, had) };
  return {
    name,
    mac,
    network: network?.uuid ?? null,
    ips: network ? addressesIn(scene, network, nic, had) : addressesOnLink(scene, nicparams, nic, had),
    nicparams,
    ...(nic.slot !== undefined && { slot: nic.slot }),
  };
}

/**
 * Keeps the existing NIC of an original instance that is being replicated back from the other site, and warns
 * of packet filters that it lacks.
 */
export function keepNic({ state, warn }: NicScene, nic: SentNic, had: Nic): NicRequest {
  const { name, mac, network, nicparams, slot } = had;
  const { groups, source_check } = nicFilter(had, state.get('networks', network ?? ''));
  const known = [...groups, ...missingGroups(had)];
  const lacking = [
    ...nic.groups.filter((group) => !known.includes(group)).map((group) => `the security group ${group}`),
    ...(nic.source_check && !source_check ? ['the source check'] : []),
  ];
  if (lacking.length > 0)
    warn(
      `NIC ${mac} lacks ${lacking.join(' and ')}; add that on the standby with skein instance modify --net`,
    );
  return { name, mac, network, nicparams, ips: addressesOf(had), ...(slot !== undefined && { slot }) };
}
