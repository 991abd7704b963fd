/**
 * Checks and cleans up port forwards, which lead from a port of the cluster's master IP to a guest in a
 * private network. A forward never leads to an address that the pool could give to another guest.
 */

import { invalidParameter } from '../../errors/error-info.ts';
import { drbd_ports } from '../disks/drbd.ts';
import type { Instance, Network } from '../model.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { contains, parseRange } from './addresses.ts';
import { addressesOf, heldNics } from './pool.ts';

export type Forward = NonNullable<Network['forwards']>[number];

/** Returns the key of a port forward, such as `tcp:8080`, which is unique in the cluster. */
export const forwardKey = ({ protocol, port }: Pick<Forward, 'protocol' | 'port'>): string =>
  `${protocol}:${port}`;

export const forwardText = (forward: Forward): string =>
  `${forwardKey(forward)}:${forward.address}:${forward.target_port}`;

type UsedPorts = readonly [first: number, last: number, purpose: string];

/**
 * The ports that the hosts use themselves. Every node checks this list when it applies a command, so changing
 * it needs a new feature level.
 */
const own_ports: readonly UsedPorts[] = [
  [22, 22, 'SSH'],
  [1815, 1815, 'monitoring'],
  [1820, 1823, 'the traffic between nodes and sites'],
  [5080, 5080, 'the remote API'],
  [5900, 5999, 'graphical consoles'],
  [8002, 8065, 'live migration'],
  [8102, 8229, 'live migration'],
  [drbd_ports.first, drbd_ports.last, 'DRBD and the tunnels of private networks'],
];

/**
 * Refuses a new port forward if the hosts use its port. The four ports of each agent are taken from its
 * address, because `skeind --listen` can change them.
 */
export function checkForwardPort(draft: Draft, { port }: Forward): void {
  const agents = [...draft.values('nodes')]
    .flatMap(({ addresses }) => addresses.map((address) => Number(/\/tcp\/(\d+)/.exec(address)?.[1])))
    .map((first): UsedPorts => [first, first + 3, 'the traffic between nodes and sites']);
  const used = [...own_ports, ...agents].find(([first, last]) => first <= port && port <= last);
  if (used)
    refuse(
      'invalid',
      `port ${port} cannot be forwarded, because the hosts use it for ${used[2]}`,
      invalidParameter('forward.port'),
    );
}

export function checkForwards(draft: Draft, network: Network): void {
  if (network.forwards === undefined) return;
  const { master_ip } = draft.cluster();
  if (master_ip.includes(':')) refuse('invalid', 'a port forward needs a master IP that is an IPv4 address');
  if (!master_ip)
    refuse('invalid', 'a port forward needs a master IP; set one with skein cluster rename --master-ip');
  const taken = new Map<string, string>();
  for (const { uuid, name, forwards = [] } of draft.values('networks'))
    if (uuid !== network.uuid) for (const forward of forwards) taken.set(forwardKey(forward), name);
  const reserved = network.reserved.map(parseRange);
  for (const forward of network.forwards) {
    const [key, { address }] = [forwardKey(forward), forward];
    if (taken.has(key))
      refuse(
        'exists',
        `${key} is already forwarded to network ${taken.get(key)}`,
        invalidParameter('forward.port'),
      );
    taken.set(key, network.name);
    const cannot = `${key} cannot be forwarded to ${address}`;
    if (address.includes(':'))
      refuse('invalid', `${cannot}: expected an IPv4 address`, invalidParameter('forward.address'));
    if (address === network.gateway)
      refuse('invalid', `${cannot}, which is the gateway`, invalidParameter('forward.address'));
    const holder = draft.holder('instances', `address ${network.uuid} ${address}`);
    // When a reserved (`forthcoming`) instance is really created, its record is replaced, which would remove
    // the forward.
    if (holder?.forthcoming)
      refuse(
        'invalid',
        `${cannot}: instance ${holder.name} is only a reservation`,
        invalidParameter('forward.address'),
      );
    if (holder === undefined && !reserved.some((range) => contains(range, parseRange(address)!)))
      refuse(
        'invalid',
        `${cannot}: the address must belong to an instance in network ${network.name}, or be reserved there`,
        invalidParameter('forward.address'),
      );
  }
}

/** Removes the forwards to the addresses that the instance had, and no longer has in the draft. */
export function dropLostForwards(draft: Draft, before: Instance, time: number): void {
  for (const nic of heldNics(before)) {
    if (nic.network === null || draft.get('networks', nic.network)?.forwards === undefined) continue;
    const { forwards = [], ...network } = draft.network(nic.network);
    const lost = addressesOf(nic).filter((ip) => !draft.holder('instances', `address ${network.uuid} ${ip}`));
    const left = forwards.filter(({ address }) => !lost.includes(address));
    if (left.length < forwards.length)
      draft.put(
        'networks',
        network.uuid,
        touched({ ...network, ...(left.length > 0 && { forwards: left }) }, time),
      );
  }
}
