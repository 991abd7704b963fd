/**
 * Turns lost tunnel packets into problem reports, and decides which node is at fault. This file does no I/O.
 */
import { isIPv4 } from 'node:net';
import type { Network, Node } from '../../../../config/model.ts';
import { default_overlay_mtu } from '../../../../config/networks/network-schemas.ts';
import { tunnel_port } from '../../../../drivers/network/overlay/names.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { named } from '../../../../text/names.ts';

/** Any working path carries packets of this size. */
export const tiny_mtu = 64;

export interface Reception {
  readonly peer: Node;
  /** The smallest MTU whose packets were lost; null if all arrived. */
  readonly lost_mtu: number | null;
  /** True if the peer reports that it has a tunnel fault itself. */
  readonly is_at_fault: boolean;
}

const own_fault = { avoid: true, repels_guests: true } as const;

export const mtuOf = ({ mtu = default_overlay_mtu }: Network): number => mtu;
const overheadOf = ({ secondary_ip }: Node): number => (isIPv4(secondary_ip) ? 50 : 70);

function cutOff(id: string, networks: readonly Network[], cause: string, remedy: string): HostProblem {
  return {
    id,
    kind: 'path-failing',
    severity: 'critical',
    text: `${cause}, which cuts off guests in the private network${networks.length > 1 ? 's' : ''} ${named(networks)}`,
    remedy,
    cuts_off: networks.map(({ uuid }) => uuid),
  };
}

export function underlayProblem(
  self: Node,
  networks: readonly Network[],
  underlay: { readonly ifname: string; readonly mtu: number } | undefined,
): HostProblem | null {
  if (underlay === undefined) {
    const cause = `has no interface with its tunnel address ${self.secondary_ip}`;
    const remedy = 'Restore the address, or record the new one with "skein node modify --secondary-ip".';
    return { ...cutOff('tunnel-address', networks, cause, remedy), ...own_fault };
  }
  const { ifname, mtu } = underlay;
  const affected = networks.filter((network) => mtuOf(network) + overheadOf(self) > mtu);
  if (affected.length === 0) return null;
  const needed = Math.max(...affected.map(mtuOf)) + overheadOf(self);
  const cause = `has an MTU of ${mtu} on ${ifname} where its tunnels need ${needed}`;
  const remedy = `Raise the MTU of ${ifname} to ${needed}, or lower the network's MTU to ${mtu - overheadOf(self)}.`;
  return { ...cutOff('tunnel-mtu', affected, cause, remedy), ...own_fault };
}

export function sendingProblem(
  networks: readonly Network[],
  peers: readonly Node[],
  code: string,
): HostProblem {
  const cause = `cannot send tunnel packets to UDP port ${tunnel_port} of ${named(peers)} (${code})`;
  const remedy = `Allow outgoing packets to UDP port ${tunnel_port} in this node's firewall, and check its routes.`;
  return { ...cutOff('tunnel-sending', networks, cause, remedy), ...own_fault };
}

function lossProblem(
  id: string,
  self: Node,
  networks: readonly Network[],
  lost: readonly Reception[],
): HostProblem {
  const mtu = Math.max(...lost.map(({ lost_mtu }) => lost_mtu!));
  const from = named(lost.map(({ peer }) => peer));
  if (mtu === tiny_mtu) {
    const remedy = `Open UDP port ${tunnel_port} in the firewall of ${self.name} and on the way to ${self.secondary_ip}.`;
    return cutOff(id, networks, `receives no tunnel packets from ${from} on UDP port ${tunnel_port}`, remedy);
  }
  const bytes = mtu + overheadOf(self);
  return cutOff(
    id,
    networks.filter((network) => mtuOf(network) >= mtu),
    `receives small tunnel packets from ${from} on UDP port ${tunnel_port} but none with the full MTU of ${bytes} bytes`,
    `Raise the MTU of the switches and routers between these nodes to ${bytes}, or lower the network's MTU.`,
  );
}

/**
 * Returns the problems for the peers whose packets were lost. If the packets of all peers were lost, this
 * node is at fault itself. Otherwise each such peer is reported, unless it already reports a fault of its
 * own.
 */
export function receptionProblems(
  self: Node,
  networks: readonly Network[],
  receptions: readonly Reception[],
): readonly HostProblem[] {
  const lost = receptions.filter(({ lost_mtu }) => lost_mtu !== null);
  if (lost.length > 0 && lost.length === receptions.length)
    return [{ ...lossProblem('tunnel', self, networks, lost), ...own_fault }];
  return lost
    .filter(({ is_at_fault }) => !is_at_fault)
    .map((one) => ({
      ...lossProblem(`tunnel/${one.peer.name}`, self, networks, [one]),
      peer: one.peer.uuid,
      ...(self.secondary_ip !== self.primary_ip && { over: 'secondary' as const }),
    }));
}
