/**
 * Tests the ports on which a peer listens all the time. Only if a connection fails is the peer asked whether
 * it is listening.
 */
import type { Node } from '../../../../config/model.ts';
import { gate_name } from '../../../../drivers/mirror/gate-process.ts';
import type { Address, PortDriver } from '../../../../drivers/paths/types.ts';
import { gate_port_offset } from '../../../base/agent-options.ts';
import { who_port } from '../../../base/host/ports.ts';
import { ask_timeout_ms, connect_timeout_ms, type PathWorld } from './path-world.ts';
import { isInService } from './peers.ts';
import { isFailure, type Path, portProblem, type Verdict } from './port-problems.ts';

/** Returns the addresses of the peer's service. The path works if any of them can be reached. */
function addressesOf({ service, peer }: Path, has_two_networks: boolean): readonly Address[] {
  if (service === 'keeper')
    return [peer.primary_ip, ...(has_two_networks ? [peer.secondary_ip] : [])].map((host) => ({
      host,
      port: who_port,
    }));
  return peer.addresses.flatMap((address) => {
    const [, host, port] = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)$/.exec(address) ?? [];
    if (host === undefined) return [];
    return service === 'mirror'
      ? { host: peer.secondary_ip, port: Number(port) + gate_port_offset }
      : { host, port: Number(port) };
  });
}

export function serveStandingPorts({ mesh, ask, node_uuid, drivers }: PathWorld, ports: PortDriver): void {
  mesh.handle('paths.listens', async (_from, asked) => {
    if (asked.node !== node_uuid) return ask(asked.node, 'paths.listens', asked, ask_timeout_ms);
    // First check whether the disk gate, the process that receives mirrored writes, is running at all. A host
    // without replicas gets this request in every round, and the table of sockets is expensive to read.
    if (asked.is_gate && !(await drivers.keeper.list()).some(({ name }) => name === gate_name)) return false;
    return (await ports.listening()).has(asked.port);
  });
}

/**
 * Asks the peer whether it listens on the port. Resolves to null if the peer is down, is restarting or runs
 * an older release. For the agent port, other nodes also relay the request, in case only this node's path to
 * the peer is cut.
 */
function listens(world: PathWorld, { service, peer }: Path, port: number): Promise<boolean | null> {
  const { state, mesh, node_uuid } = world;
  const question = { node: peer.uuid, port, is_gate: service === 'mirror' };
  const canRelay = (node: Node): boolean =>
    ![node_uuid, peer.uuid].includes(node.uuid) && isInService(node) && mesh.isUp(node.member);
  const relays = service === 'agent' ? state.list('nodes').filter(canRelay).slice(0, 2) : [];
  return Promise.any(
    [peer, ...relays].map(({ uuid }) => world.ask(uuid, 'paths.listens', question, ask_timeout_ms)),
  ).catch(() => null);
}

export async function tryStandingPort(world: PathWorld, ports: PortDriver, path: Path): Promise<Verdict> {
  // The agent port needs no test if the agents reach each other over the secondary network. A failed primary
  // network is reported by network-probe.ts.
  if (path.service === 'agent' && world.mesh.networksTo(path.peer.member).secondary) return null;
  const addresses = addressesOf(path, world.mesh.networksTo(path.peer.member).secondary !== null);
  const results = await Promise.all(addresses.map((to) => ports.connect(to, connect_timeout_ms)));
  const [address] = addresses;
  if (address === undefined || results.includes('open')) return null;
  const is_listening = await listens(world, path, address.port);
  if (is_listening === null) return 'unknown';
  let result = results[0]!;
  if (result === 'refused') {
    // The disk gate starts only when it is first needed, so a refused connection may be normal. If the gate
    // is listening now, it may have just started, so try again.
    if (!is_listening) return null;
    result = await ports.connect(address, connect_timeout_ms);
  }
  if (isFailure(result)) return portProblem(path, address, result);
  return result === 'open' ? null : 'unknown';
}
