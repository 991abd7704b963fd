/** The IP addresses of this host that another host could use. */
import { BlockList, createServer, isIP } from 'node:net';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';

export interface HostAddress {
  readonly ip: string;
  readonly device: string;
  /** Whether `other` is this address, in any spelling. */
  is(other: string): boolean;
  /** Whether `other` is in this address's subnet. */
  isNeighbour(other: string): boolean;
}

type Interfaces = NodeJS.Dict<readonly Pick<NetworkInterfaceInfo, 'address' | 'cidr' | 'internal'>[]>;

const familyOf = (ip: string): 'ipv4' | 'ipv6' => (isIP(ip) === 6 ? 'ipv6' : 'ipv4');

function isInSubnet(other: string, ip: string, prefix: number): boolean {
  const subnet = new BlockList();
  subnet.addSubnet(ip, prefix, familyOf(ip));
  return isIP(other) === isIP(ip) && subnet.check(other, familyOf(ip));
}

/**
 * Returns this host's addresses, except loopback and link-local addresses and those of the internal links for
 * guests' DNS queries.
 */
export function hostAddresses(interfaces: Interfaces = networkInterfaces()): readonly HostAddress[] {
  return Object.entries(interfaces).flatMap(([device, addresses = []]) =>
    addresses
      .filter(({ address, internal }) => !internal && !/^(169\.254\.|24[4-7]\.|fe[89ab].:)/i.test(address))
      .map(({ address: ip, cidr }): HostAddress => {
        const bits = isIP(ip) === 6 ? 128 : 32;
        const prefix = Number(cidr?.split('/')[1] ?? bits);
        return {
          ip,
          device,
          is: (other) => isInSubnet(other, ip, bits),
          isNeighbour: (other) => isInSubnet(other, ip, prefix),
        };
      }),
  );
}

/**
 * Returns whether this host has the address. It binds a socket to find out, because Node's list of interfaces
 * omits those that have no carrier at the moment.
 */
export function hasAddress(ip: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code !== 'EADDRNOTAVAIL' && code !== 'EAFNOSUPPORT'),
    );
    server.listen(0, ip, () => server.close(() => resolve(true)));
  });
}
