/** Tries the ports on which a node listens all the time. The node is asked only if a connection fails. */
import type { Node } from '../../../../config/model.ts';
import { gate_name } from '../../../../drivers/mirror/gate-process.ts';
import type { Address, PortDriver } from '../../../../drivers/paths/types.ts';
import { gate_port_offset } from '../../../base/agent-options.ts';
import { who_port } from '../../../base/host/ports.ts';
import { ask_timeout_ms, connect_timeout_ms, type PathWorld } from './path-world.ts';
import { isInService } from './peers.ts';
import { isFailure, type Path, portProblem, type Verdict } from './port-problems.ts';

/** One of them must work. */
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
    // A host without replicas is asked in every round, and the table of sockets is expensive to read.
    if (asked.is_gate && !(await drivers.keeper.list()).some(({ name }) => name === gate_name)) return false;
    return (await ports.listening()).has(asked.port);
  });
}

/**
 * Null if the peer is down, restarting or of an older release. Others pass the question on, in case only this
 * path is cut.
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
  // The agents then reach each other, and the probe of the two networks reports a failed primary one.
  if (path.service === 'agent' && world.mesh.networksTo(path.peer.member).secondary) return null;
  const addresses = addressesOf(path, world.mesh.networksTo(path.peer.member).secondary !== null);
  const results = await Promise.all(addresses.map((to) => ports.connect(to, connect_timeout_ms)));
  const [address] = addresses;
  if (address === undefined || results.includes('open')) return null;
  const is_listening = await listens(world, path, address.port);
  if (is_listening === null) return 'unknown';
  let result = results[0]!;
  if (result === 'refused') {
    // The disk gate is started when it is first needed, and that may have been just now.
    if (!is_listening) return null;
    result = await ports.connect(address, connect_timeout_ms);
  }
  if (isFailure(result)) return portProblem(path, address, result);
  return result === 'open' ? null : 'unknown';
}
