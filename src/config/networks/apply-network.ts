/**
 * The commands on networks, and the functions that assign addresses to NICs. They keep two invariants: no
 * address of a network belongs to two NICs, and an instance's owner node is connected to all of the
 * instance's networks. Addresses are assigned when the Raft log entry is applied, so the result does not
 * depend on which leader proposed it or on what that leader knew.
 */

import * as z from 'zod';
import { because, invalidParameter } from '../../errors/error-info.ts';
import * as is from '../field-schemas.ts';
import { checkInheritedParams, checkNetworkFilters } from '../firewall/check-filters.ts';
import { cluster_key } from '../keys.ts';
import { checkLevel, checkRateLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Instance, Network, Nic, NodeGroup } from '../model.ts';
import { sameData } from '../store/canonical.ts';
import { command } from '../store/declare-command.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { canonical, parseRange } from './addresses.ts';
import { checkForwardPort, forwardKey } from './forwards.ts';
import * as schemas from './network-schemas.ts';
import { rate_names, withoutRates } from './nic-rates.ts';
import {
  addressesInUse,
  addressesOf,
  changedReserved,
  checkNetwork,
  checkRanges,
  hasLinkLocalGateway,
  heldNics,
  isInNetwork,
  isWish,
  nextFree,
  withAddresses,
} from './pool.ts';
import {
  checkServices,
  freeVni,
  overlayConnection,
  servicesIn,
  withOverlays,
  withStoredServices,
} from './services.ts';

export const network_commands = {
  /**
   * Creates a network, and returns its UUID. With `overlay`, it is a private network, which gets a free VXLAN
   * identifier (`vni`) and is connected to all node groups.
   */
  'network-add': command({
    level: 2,
    fields: { network: schemas.newNetwork, overlay: z.exactOptional(z.literal(true)), ...is.kept },
    apply(draft, command): string {
      const overlay = command.overlay && { vni: freeVni(draft, command.network.uuid), source_check: true };
      const network = { ...overlay, ...command.network };
      if (servicesIn(network).length > 0) checkServiceLevel(draft);
      for (const forward of network.forwards ?? []) checkForwardPort(draft, forward);
      if (draft.get('networks', network.uuid) !== undefined)
        refuse('exists', `the UUID ${network.uuid} is already used by another network`);
      const tags = [...new Set(network.tags)].sort();
      put(draft, { ...network, ...born(command, network.uuid), tags, reserved: [] }, network.reserved, []);
      for (const group of network.vni === undefined ? [] : [...draft.values('groups')])
        draft.put('groups', group.uuid, touched(withOverlays(draft, group), command.time));
      return network.uuid;
    },
  }),
  /**
   * Replaces the fields that are listed in `changes`. The addresses in `release` are freed first, and then
   * those in `reserve` are reserved.
   */
  'network-set': command({
    level: 2,
    fields: {
      uuid: is.id,
      changes: z.strictObject({
        name: z.exactOptional(schemas.network_fields.name),
        gateway: z.exactOptional(schemas.network_fields.gateway),
        network6: z.exactOptional(schemas.network_fields.network6),
        gateway6: z.exactOptional(schemas.network_fields.gateway6),
        mac_prefix: z.exactOptional(schemas.network_fields.mac_prefix),
        no_route: schemas.no_route,
        ...schemas.service_changes,
      }),
      reserve: schemas.ranges,
      release: schemas.ranges,
      /**
       * The port forwards to remove and to add. Replacing the whole list instead could restore a forward that
       * was just removed together with its address.
       */
      forwards: z.exactOptional(
        z.strictObject({ remove: z.array(is.name).max(256), add: schemas.service_fields.forwards }),
      ),
    },
    apply(draft, command): void {
      const { uuid, changes, reserve, release, time } = command;
      const cluster = draft.cluster();
      if (changes.name !== undefined && cluster.instance_communication_network === draft.network(uuid).name)
        draft.put(
          'cluster',
          cluster_key,
          touched({ ...cluster, instance_communication_network: changes.name }, time),
        );
      if (servicesIn(changes).length > 0 || command.forwards) checkServiceLevel(draft);
      const before = draft.network(uuid);
      const { remove = [], add = [] } = command.forwards ?? {};
      for (const forward of add) checkForwardPort(draft, forward);
      const kept = (before.forwards ?? []).filter((forward) => !remove.includes(forwardKey(forward)));
      put(draft, touched({ ...before, ...changes, forwards: [...kept, ...add] }, time), reserve, release);
    },
  }),
  /**
   * Removes a network. It is refused while a node group is connected to the network. A private network is
   * disconnected from all groups automatically.
   */
  'network-remove': command({
    level: 2,
    fields: { uuid: is.id },
    apply(draft, command): void {
      const { uuid, name, vni } = draft.network(command.uuid);
      for (const group of vni === undefined ? [] : [...draft.values('groups')])
        disconnect(draft, uuid, group.uuid, command.time);
      for (const group of draft.values('groups')) {
        if (group.networks?.[uuid] !== undefined)
          refuse('in-use', `node group ${group.name} is connected to network ${name}`);
      }
      if (draft.cluster().instance_communication_network === name)
        refuse('in-use', `network ${name} is the cluster's instance_communication_network`);
      draft.delete('networks', uuid);
    },
  }),
  /** Does nothing if the group is already connected with these parameters. */
  'network-connect': command({
    level: 2,
    fields: { uuid: is.id, group: is.id, nicparams: is.params },
    apply(draft, command): void {
      const { uuid, nicparams, time } = command;
      const network = draft.network(uuid);
      const group = draft.group(command.group);
      checkRateLevel([command], draft.cluster().feature_level);
      if (network.vni === undefined) checkInheritedParams(nicparams);
      else if (!sameData(withoutRates(nicparams), overlayConnection(network.vni)))
        refuse(
          'invalid',
          `network ${network.name} is private and always connected to all node groups; only rate_in and rate_out can be set`,
        );
      const before = group.networks?.[uuid];
      if (before !== undefined) {
        const same = ['mode', 'link', 'vlan'].every((key) => before[key] === nicparams[key]);
        if (!same)
          refuse(
            'exists',
            `node group ${group.name} is already connected to network ${network.name}, with ${shown(before)}`,
          );
        // Only the rate limits of a connection can change.
        if (rate_names.every((key) => before[key] === nicparams[key])) return;
      }
      const networks = { ...group.networks, [uuid]: nicparams };
      draft.put('groups', group.uuid, touched({ ...group, networks }, time));
      checkNetworkFilters(draft, network);
    },
  }),
  /** Refused while an instance of the group uses the network. Does nothing if the group is not connected. */
  'network-disconnect': command({
    level: 2,
    fields: { uuid: is.id, group: is.id },
    apply(draft, command): void {
      const { uuid, time } = command;
      const network = draft.get('networks', uuid);
      if (network?.vni !== undefined)
        refuse(
          'invalid',
          `network ${network.name} is private and cannot be disconnected; remove it with skein network remove`,
        );
      disconnect(draft, uuid, command.group, time);
    },
  }),
};

function disconnect(draft: Draft, uuid: string, group_uuid: string, time: number): void {
  const { networks = {}, ...group } = draft.group(group_uuid);
  if (networks[uuid] === undefined) return;
  for (const { name, primary_node, migration } of draft.find('instances', `network ${uuid}`)) {
    const there = [primary_node, migration?.node ?? primary_node].some(
      (node) => draft.get('nodes', node)?.group === group.uuid,
    );
    if (there) refuse('in-use', `instance ${name} uses this network on a node of group ${group.name}`);
  }
  const { [uuid]: _gone, ...left } = networks;
  const rest = Object.keys(left).length === 0 ? {} : { networks: left };
  draft.put('groups', group.uuid, touched({ ...group, ...rest }, time));
}

function checkServiceLevel(draft: Draft): void {
  checkLevel('a network with filters, DHCP, an MTU or an overlay', draft.cluster().feature_level);
}

/** Validates and normalizes a new or changed network, and stores it. */
function put(
  draft: Draft,
  { no_route, ...given }: Network,
  reserve: readonly string[],
  release: readonly string[],
): void {
  if (no_route) checkLevel('a private network without a default route', draft.cluster().feature_level);
  const spelt = (text: string | null): string | null => (text === null ? null : canonical(text));
  const network = withStoredServices(draft, {
    ...given,
    ...(no_route && no_route.length > 0 && { no_route }),
    network: spelt(given.network),
    gateway: spelt(given.gateway),
    network6: spelt(given.network6),
    gateway6: spelt(given.gateway6),
  });
  const wrong_release = checkRanges(network, release);
  if (wrong_release !== null) refuse('invalid', wrong_release);
  const wrong = checkRanges(network, reserve) ?? checkNetwork(network);
  if (wrong !== null) refuse('invalid', wrong);
  if (hasLinkLocalGateway(network)) checkLevel('a link-local IPv6 gateway', draft.cluster().feature_level);
  for (const other of draft.values('networks')) {
    if (other.uuid !== network.uuid && other.name === network.name)
      refuse('exists', `network ${network.name} already exists`);
  }
  const members = draft.find('instances', `network ${network.uuid}`);
  for (const [address, owner] of addressesInUse(members, network.uuid)) {
    if (address === network.gateway || address === network.gateway6)
      refuse('in-use', `${address} cannot be the gateway: instance ${owner} has this address`);
    if (!isInNetwork(network, parseRange(address)!))
      refuse('in-use', `instance ${owner} has the address ${address}, which would be outside the network`);
  }
  const reserved = changedReserved(network.reserved, reserve, release);
  if (reserved.length > limits.reserved_ranges) {
    refuse(
      'full',
      `${reserved.length} ranges of addresses would be reserved: expected ${limits.reserved_ranges} at most`,
    );
  }
  checkServices(draft, { ...network, reserved });
  draft.put('networks', network.uuid, { ...network, reserved });
  checkNetworkFilters(draft, network);
}

/** @throws a refusal unless the node group is connected to every network that the instance uses */
export function refuseUnreached(
  draft: Draft,
  instance: Pick<Instance, 'name' | 'nics' | 'retired'>,
  group: Pick<NodeGroup, 'name' | 'networks'>,
): void {
  for (const { network } of heldNics(instance)) {
    if (network === null || group.networks?.[network] !== undefined) continue;
    const { name } = draft.network(network);
    refuse(
      'invalid',
      `instance ${instance.name} uses network ${name}, but node group ${group.name} is not connected to it`,
      invalidParameter('network'),
    );
  }
}

/**
 * Returns the instance's NICs as they will be stored. Placeholders such as `pool` are replaced with free
 * addresses, and all addresses are in canonical form. An address that is already in use in its network is
 * refused.
 */
export function withGivenAddresses(
  draft: Draft,
  instance: Pick<Instance, 'uuid' | 'name' | 'nics' | 'retired'>,
): readonly Nic[] {
  /** The addresses that have been assigned to this instance so far, by network UUID. */
  const own = new Map<string, string[]>();
  const ownerOf = (network: string, address: string): typeof instance | undefined => {
    if (own.get(network)?.includes(address)) return instance;
    const other = draft.holder('instances', `address ${network} ${address}`);
    return other?.uuid === instance.uuid ? undefined : other;
  };
  const take = ({ uuid, name }: Network, address: string): string => {
    const owner = ownerOf(uuid, address);
    if (owner !== undefined)
      refuse(
        'exists',
        `the address ${address} of network ${name} is already used by instance ${owner.name}`,
        because('address-unavailable', { address }),
      );
    own.set(uuid, [...(own.get(uuid) ?? []), address]);
    return address;
  };
  // Explicit addresses are assigned first, so that none of them is taken from the pool for another NIC.
  const named = instance.nics.map((nic) => {
    const addresses = addressesOf(nic).map((address) => (isWish(address) ? address : canonical(address)));
    if (nic.network === null) {
      const wish = addresses.find(isWish);
      if (wish !== undefined)
        refuse('invalid', `a NIC with ip=${wish} needs a network`, invalidParameter('ip'));
      return withAddresses(nic, addresses);
    }
    const network = draft.network(nic.network);
    for (const address of addresses) {
      if (isWish(address)) continue;
      if (!isInNetwork(network, parseRange(address)!))
        refuse(
          'invalid',
          `the address ${address} is not in network ${network.name}`,
          because('address-unavailable', { address }),
        );
      take(network, address);
    }
    return { ...nic, ip: addresses[0] ?? null, more_ips: addresses.slice(1) };
  });
  return named.map((nic) => {
    if (nic.network === null) return nic;
    const network = draft.network(nic.network);
    // The running guest still uses the addresses of NICs that were removed or changed since it started, so
    // they are not free.
    const others = instance.retired?.nics.filter(({ uuid }) => uuid !== nic.uuid) ?? [];
    const retired = addressesInUse([{ name: instance.name, nics: others }], network.uuid);
    const addresses = addressesOf(nic).map((address) => {
      if (!isWish(address)) return address;
      const isUsed = (each: string) => ownerOf(network.uuid, each) !== undefined || retired.has(each);
      const free = nextFree(network, isUsed, address);
      return take(
        network,
        free ?? refuse('full', `network ${network.name} has no free address for ${address}`),
      );
    });
    return withAddresses(nic, addresses);
  });
}
