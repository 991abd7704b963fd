/**
 * Probes the tunnels of private networks. A host asks its peers to send test packets and checks that they
 * arrive, so a blocking firewall is reported by the host that has it. It asks one peer at a time, because it
 * can only count the received packets and cannot tell their senders apart.
 */
import { isIP } from 'node:net';
import type { Network, Node } from '../../../../config/model.ts';
import { canonical } from '../../../../config/networks/addresses.ts';
import type { TunnelDriver } from '../../../../drivers/paths/types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import { canTunnel } from '../../networks/overlay-plan.ts';
import type { Probe } from '../probe.ts';
import { ask_timeout_ms, every_ms, isWorthAsking, type PathWorld } from './path-world.ts';
import { choosePeers, ringAfter } from './peers.ts';
import {
  mtuOf,
  type Reception,
  receptionProblems,
  sendingProblem,
  tiny_mtu,
  underlayProblem,
} from './tunnel-problems.ts';

/** How much later than the peer's answer its packets may arrive. */
const late_ms = 200;
const largest_mtu = 65_000;
/** Two peers are needed to tell whether this host or a peer is at fault. */
const neighbours = 2;

const endpointOf = ({ secondary_ip }: Node): string => canonical(secondary_ip);

/**
 * Tests which packet sizes arrive from the peer. Rejects if there is no result, because the peer is down,
 * runs an older release, or cannot send.
 * @param mtus The MTUs to test, in ascending order.
 */
async function receiveFrom(
  { ask, env }: PathWorld,
  tunnels: TunnelDriver,
  peer: Node,
  mtus: readonly number[],
): Promise<Reception> {
  let is_at_fault = false;
  async function arrives(mtu: number): Promise<boolean> {
    const before = await tunnels.received();
    if (before === null) throw new Error('this host is not set up for private networks');
    ({ is_at_fault } = await ask(peer.uuid, 'paths.send-tunnel', { mtu }, ask_timeout_ms));
    if ((await tunnels.received()) !== before) return true;
    await sleep(env, late_ms);
    return (await tunnels.received()) !== before;
  }
  if (!(await arrives(mtus.at(-1)!)))
    for (const mtu of [tiny_mtu, ...mtus])
      if (!(await arrives(mtu))) return { peer, lost_mtu: mtu, is_at_fault };
  return { peer, lost_mtu: null, is_at_fault };
}

class TunnelProbe implements Probe {
  readonly name = 'tunnels of private networks';
  readonly every_ms = every_ms;
  readonly #world: PathWorld;
  readonly #tunnels: TunnelDriver;
  #failing = new Set<string>();
  #round = 0;
  #is_at_fault = false;

  constructor(world: PathWorld, tunnels: TunnelDriver) {
    this.#world = world;
    this.#tunnels = tunnels;
    const { mesh, state, node_uuid } = world;
    mesh.handle('paths.send-tunnel', async (from, { mtu }) => {
      const self = state.get('nodes', node_uuid);
      const peer = state.list('nodes').find(({ member }) => member === from);
      if (!self || !peer) throw new Error(`member ${from} is not in the configuration`);
      await tunnels.send(endpointOf(self), endpointOf(peer), Math.min(mtu, largest_mtu));
      return { is_at_fault: this.#is_at_fault };
    });
  }

  async run(): Promise<readonly HostProblem[]> {
    const { state, node_uuid } = this.#world;
    const self = state.get('nodes', node_uuid);
    const networks = state.list('networks').filter(({ vni }) => vni !== undefined);
    const is_needed = self !== undefined && networks.length > 0 && this.#takesPart(self, networks);
    const problems = is_needed ? await this.#problems(self, networks) : [];
    this.#is_at_fault = problems.some(({ avoid }) => avoid);
    return problems;
  }

  /**
   * Returns whether a node needs the tunnels. A node without guests needs them only to forward ports when it
   * is the leader.
   */
  #takesPart(node: Node, networks: readonly Network[]): boolean {
    const mayForward = (): boolean =>
      node.master_capable && networks.some(({ forwards = [] }) => forwards.length > 0);
    return (node.vm_capable || mayForward()) && canTunnel(this.#world.state, node.uuid);
  }

  #choosePeers(self: Node, networks: readonly Network[]): readonly Node[] {
    const nodes = this.#world.state
      .list('nodes')
      .filter(
        (node) => isIP(node.secondary_ip) === isIP(self.secondary_ip) && this.#takesPart(node, networks),
      );
    this.#round += 1;
    return choosePeers(ringAfter(self, nodes), neighbours, {
      number: this.#round,
      failing: this.#failing,
      isAffordable: (peer) => isWorthAsking(this.#world, peer),
    });
  }

  async #problems(self: Node, networks: readonly Network[]): Promise<readonly HostProblem[]> {
    const peers = this.#choosePeers(self, networks);
    if (peers.length === 0) return [];
    const local = underlayProblem(self, networks, await this.#tunnels.underlay(endpointOf(self)));
    const problems = local ? [local] : [];
    const rest = networks.filter(({ uuid }) => !local?.cuts_off?.includes(uuid));
    if (rest.length === 0) return problems;

    const codes = await Promise.all(
      peers.map((peer) => this.#tunnels.sendProblem(endpointOf(self), endpointOf(peer))),
    );
    const barred = peers.filter((_, at) => codes[at] !== null);
    if (barred.length > 0) problems.push(sendingProblem(rest, barred, codes.find((code) => code !== null)!));

    const mtus = [...new Set(rest.map(mtuOf))].sort((a, b) => a - b);
    const receptions: Reception[] = [];
    for (const peer of peers) {
      const reception = await receiveFrom(this.#world, this.#tunnels, peer, mtus).catch(() => null);
      if (reception !== null) receptions.push(reception);
    }
    const lossy = receptions.filter(({ lost_mtu }) => lost_mtu !== null).map(({ peer }) => peer);
    this.#failing = new Set([...barred, ...lossy].map(({ uuid }) => uuid));
    return [...problems, ...receptionProblems(self, rest, receptions)];
  }
}

export const createTunnelProbe = (world: PathWorld): Probe | null =>
  world.drivers.paths ? new TunnelProbe(world, world.drivers.paths.tunnels) : null;
