/**
 * Tests the tunnels of private networks. It sends VXLAN test packets to a counting device on another host
 * (overlay/probe-device.ts), and counts those that arrive here.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { host_network } from '../network/namespace.ts';
import { probe_device, tunnel_port } from '../network/overlay/names.ts';
import { findHostFacts } from '../network/overlay/survey.ts';
import type { TunnelDriver } from './types.ts';

/** A VXLAN header with the identifier 0, and an Ethernet header with addresses that no interface has. */
const headers = Buffer.from(['0800000000000000', '02534b0000fe', '02534b0000fd', '0800'].join(''), 'hex');
/**
 * Each test packet is sent this many times, so that a single lost packet is not mistaken for a broken path.
 */
const copies = 3;
const send_timeout_ms = 1_000;
const path_errors: readonly string[] = ['EPERM', 'EACCES', 'ENETUNREACH', 'EHOSTUNREACH', 'ENETDOWN'];
const received_packets = new RegExp(`^ *${probe_device}: *\\d+ +(\\d+)`, 'm');

async function sendAll(from: string, to: string, packets: readonly Buffer[]): Promise<void> {
  const socket = createSocket(isIPv4(from) ? 'udp4' : 'udp6');
  let timer: NodeJS.Timeout | undefined;
  try {
    const bound = once(socket, 'listening');
    socket.bind(0, from);
    await bound;
    await new Promise<void>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error(`sending to ${to} has timed out`)), send_timeout_ms);
      socket.on('error', reject);
      for (const [at, packet] of packets.entries())
        socket.send(packet, tunnel_port, to, (error) => {
          if (error) reject(error);
          else if (at === packets.length - 1) resolve();
        });
    });
  } finally {
    clearTimeout(timer);
    socket.close();
  }
}

const attribute = (ifname: string, name: string): Promise<string> =>
  readFile(`/sys/class/net/${ifname}/${name}`, 'utf8').catch(() => '');

export const tunnel_driver: TunnelDriver = {
  send: (from, to, mtu) =>
    sendAll(from, to, Array(copies).fill(Buffer.concat([headers], headers.length + mtu))),

  sendProblem: (from, to) =>
    sendAll(from, to, [Buffer.alloc(1)]).then(
      () => null,
      ({ code = '' }: NodeJS.ErrnoException) => (path_errors.includes(code) ? code : null),
    ),

  async received() {
    const [, packets] = received_packets.exec(await readFile('/proc/net/dev', 'utf8')) ?? [];
    return packets === undefined ? null : Number(packets);
  },

  async underlay(address) {
    for (const [ifname, addresses] of Object.entries(networkInterfaces())) {
      const own = addresses?.find((each) => each.address === address);
      // In a container, /sys may show the interfaces of another namespace.
      if (own === undefined || (await attribute(ifname, 'address')).trim() !== own.mac) continue;
      const mtu = Number(await attribute(ifname, 'mtu'));
      if (mtu > 0) return { ifname, mtu };
    }
    return (await findHostFacts(host_network, address)).underlay;
  },
};
