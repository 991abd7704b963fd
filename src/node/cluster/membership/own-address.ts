/** Chooses the address at which other nodes reach this agent. */
import { isIP } from 'node:net';
import { ipOfMultiaddr as ipOf } from '../../../config/nodes/node-addresses.ts';
import type { HostAddress } from '../../../drivers/host/addresses.ts';
import { ApiFailure } from '../../base/api/api-server.ts';

export interface OwnAddress {
  readonly primary_ip: string;
  /** The multiaddrs at which other agents can connect to this one. */
  readonly addresses: readonly string[];
}

export interface AddressHints {
  /** The value that the administrator gave as `--primary-ip`. */
  readonly wanted?: string | undefined;
  /** IP addresses of the members that this host is about to join. */
  readonly peers?: readonly string[];
}

const isWildcard = (multiaddr: string): boolean => ['0.0.0.0', '::'].includes(ipOf(multiaddr));

/**
 * Matches the bridges of container engines and libvirt. They are ignored, because they have the same address
 * on every host.
 */
const private_device = /^(docker|virbr|lxcbr|lxdbr|incusbr|podman|cni)\d/;

/** The listen addresses that are not wildcards. */
export function ownAddresses(listen: readonly string[]): readonly string[] {
  return listen.filter((address) => !isWildcard(address));
}

/**
 * Returns the host's addresses that are most likely meant for the cluster. Each preference narrows the list
 * in turn, unless it would leave no address.
 */
export function likelyAddresses(
  all: readonly HostAddress[],
  peers: readonly string[],
): readonly HostAddress[] {
  const preferences: readonly ((address: HostAddress) => boolean)[] = [
    (address) => peers.some((peer) => address.isNeighbour(peer)),
    (address) => peers.some((peer) => isIP(peer) === isIP(address.ip)),
    (address) => isIP(address.ip) === 4,
  ];
  let left = all.filter(({ device }) => !private_device.test(device));
  for (const preferred of preferences) if (left.some(preferred)) left = left.filter(preferred);
  return left;
}

function obviousAddress(all: readonly HostAddress[], peers: readonly string[]): string {
  const likely = likelyAddresses(all, peers);
  const [first, second] = likely;
  if (first === undefined)
    throw new ApiFailure(
      'invalid',
      'this host has no address at which other nodes could reach it',
      'configure its network, or use --primary-ip 127.0.0.1 for a cluster of one host',
    );
  if (second === undefined) return first.ip;
  const list = likely.map(({ ip, device }) => `${ip} (${device})`).join(', ');
  throw new ApiFailure(
    'invalid',
    `this host has several addresses: ${list}`,
    `choose the one that other nodes should use, such as --primary-ip ${first.ip}`,
  );
}

/**
 * Chooses this node's address. An agent that listens on specific addresses is reached there. An agent that
 * listens on a wildcard is reached at the wanted address, or else at the host's only suitable address.
 * @param host The host's addresses, without loopback and link-local addresses.
 * @throws ApiFailure `invalid` if the administrator has to choose, or chose an address that the host does not
 * have.
 */
export function chooseAddress(
  listen: readonly string[],
  host: readonly HostAddress[],
  { wanted, peers = [] }: AddressHints,
): OwnAddress {
  if (wanted !== undefined && isIP(wanted) === 0)
    throw new ApiFailure('invalid', `primary_ip "${wanted}": expected an IP address`);
  const fixed = ownAddresses(listen);
  if (fixed[0] !== undefined) return { primary_ip: wanted ?? ipOf(fixed[0]), addresses: fixed };
  const wildcardFor = (ip: string): string | undefined =>
    listen.find((each) => isIP(ipOf(each)) === isIP(ip));
  const usable = host.filter(({ ip }) => wildcardFor(ip) !== undefined);
  const ip = wanted ?? obviousAddress(usable, peers);
  const wildcard = wildcardFor(ip);
  const is_loopback = /^(127\.|::1$)/.test(ip);
  if (wildcard === undefined || !(is_loopback || usable.some((address) => address.is(ip))))
    throw new ApiFailure(
      'invalid',
      `primary IP "${ip}" is not an address that this agent listens on`,
      `one of: ${[...usable.map((address) => address.ip), '127.0.0.1'].join(', ')}`,
    );
  return { primary_ip: ip, addresses: [wildcard.replace(`/${ipOf(wildcard)}/`, `/${ip}/`)] };
}
