/**
 * Computes and checks what changes about a node when its host gets another IP address. The functions have no
 * side effects.
 */

import type { Cluster, Node } from '../model.ts';
import { canonical } from '../networks/addresses.ts';

export type NodeAddresses = Pick<Node, 'primary_ip' | 'secondary_ip' | 'addresses'>;

export const ipOfMultiaddr = (multiaddr: string): string => multiaddr.split('/')[2] ?? '';

export const isSameIp = (a: string, b: string): boolean => canonical(a) === canonical(b);

const familyOf = (ip: string): string => (ip.includes(':') ? 'IPv6' : 'IPv4');
const isLoopback = (ip: string): boolean => /^(127\.|::1$)/.test(canonical(ip));
/**
 * Whether this is an unspecified, multicast or broadcast address. A socket can be bound to these on any host,
 * so a test on the host would not reveal the mistake.
 */
const isNonUnicast = (ip: string): boolean => /^(0\.|2(2[4-9]|[3-5]\d)\.|::$|ff..:)/.test(canonical(ip));

/**
 * Returns the node's addresses after its primary IP has changed. The ports of its agent stay the same.
 * @param secondary_ip The new secondary IP. If it is null, the secondary IP follows the primary IP if the two
 * were the same, and is otherwise unchanged.
 */
export function movedTo(node: NodeAddresses, primary_ip: string, secondary_ip: string | null): NodeAddresses {
  const ip = canonical(primary_ip);
  const follows = (old: string): boolean => isSameIp(old, node.primary_ip);
  const addresses = node.addresses.map((address) =>
    follows(ipOfMultiaddr(address)) ? address.split('/').with(2, ip).join('/') : address,
  );
  return {
    primary_ip: ip,
    secondary_ip: secondary_ip ?? (follows(node.secondary_ip) ? ip : node.secondary_ip),
    addresses: [...new Set(addresses)],
  };
}

/**
 * Why the node cannot have this primary IP; null if it can.
 * @param others all other nodes, with the addresses that they will have
 */
export function whyUnfitAddress(
  cluster: Pick<Cluster, 'master_ip'>,
  node: Pick<Node, 'name' | 'primary_ip'>,
  ip: string,
  others: readonly Pick<Node, 'name' | 'primary_ip' | 'secondary_ip'>[],
): string | null {
  const no = (why: string): string => `node ${node.name} cannot have the address ${ip}: ${why}`;
  if (familyOf(ip) !== familyOf(node.primary_ip))
    return no(`expected an ${familyOf(node.primary_ip)} address, like its present one`);
  if (isNonUnicast(ip) || (isLoopback(ip) && !isLoopback(node.primary_ip)))
    return no('other nodes could not reach it there');
  if (isSameIp(ip, cluster.master_ip)) return no('it is the master IP');
  const holder = others.find((other) => isSameIp(ip, other.primary_ip) || isSameIp(ip, other.secondary_ip));
  return holder === undefined ? null : no(`node ${holder.name} has it`);
}

/**
 * Returns the multiaddr of the node's agent on the secondary network, with the agent's usual port. Returns
 * undefined if the node has only one network.
 */
export function secondaryAddress({ primary_ip, secondary_ip, addresses }: NodeAddresses): string | undefined {
  const port = /^\/ip[46]\/[^/]+\/tcp\/(\d+)$/.exec(addresses[0] ?? '')?.[1];
  if (port === undefined || secondary_ip === '' || isSameIp(primary_ip, secondary_ip)) return undefined;
  const listed = addresses.find((address) => isSameIp(ipOfMultiaddr(address), secondary_ip));
  if (listed !== undefined) return addresses.length > 1 ? listed : undefined;
  return `/${secondary_ip.includes(':') ? 'ip6' : 'ip4'}/${secondary_ip}/tcp/${port}`;
}

/** Whether an agent with these `--listen` multiaddrs accepts connections at the multiaddr. */
export function listensAt(listen: readonly string[], address: string): boolean {
  const [, family, ip = '', , port] = address.split('/');
  return listen.some((each) => {
    const [, own_family, own_ip = '', , own_port] = each.split('/');
    const covers = own_ip === '0.0.0.0' || own_ip === '::' || isSameIp(own_ip, ip);
    return own_family === family && own_port === port && covers;
  });
}

/**
 * Returns the IP addresses that must be configured on the host. The addresses of the agent are used instead
 * of the primary IP, because the two differ behind NAT.
 */
export function neededIps({ primary_ip, secondary_ip, addresses }: NodeAddresses): readonly string[] {
  const secondary = isSameIp(primary_ip, secondary_ip) ? [] : [secondary_ip];
  return [...new Set([...addresses.map(ipOfMultiaddr), ...secondary])];
}
