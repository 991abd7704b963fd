/**
 * Tests whether a peer's ports for migrations and DRBD can be reached. A stray connection would break a
 * migration or a DRBD link, so the probe connects only to a port that the peer's agent is holding open for
 * the test at that moment.
 */
import { drbd_ports } from '../../../../config/disks/drbd.ts';
import { default_hvparams, hypervisorHas } from '../../../../config/hypervisors/index.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { TableReader } from '../../../../config/store/table-reader.ts';
import { ports_tried } from '../../../../drivers/hypervisor/kvm/migration/migration-disks.ts';
import type { PortDriver } from '../../../../drivers/paths/types.ts';
import type { HeldPort } from '../../../base/peer-calls.ts';
import { ask_timeout_ms, connect_timeout_ms, type PathWorld } from './path-world.ts';
import { isFailure, type Path, portProblem, type Verdict } from './port-problems.ts';

/** The peer holds the port open until well after the probing node has timed out. */
const hold_ms = 2 * (ask_timeout_ms + connect_timeout_ms);
const last_port = 65_535;

type Wanted = Omit<HeldPort, 'host'>;

/** The ports that the next migration would use: one for the memory, and one for local disks. */
export function migrationPorts(state: TableReader): readonly Wanted[] {
  const cluster = state.get('cluster', cluster_key);
  return (cluster?.enabled_hypervisors ?? []).flatMap((name) => {
    const first = Number({ ...default_hvparams[name], ...cluster?.hvparams[name] }['migration_port'] ?? 0);
    if (first === 0) return [];
    const firsts = hypervisorHas(name, 'disk-migration') ? [first, first + ports_tried] : [first];
    const range = [first, Math.min(last_port, first + firsts.length * ports_tried - 1)] as const;
    return firsts.filter((port) => port <= last_port).map((port) => ({ port, range }));
  });
}

/**
 * Returns the DRBD port to test. DRBD fails if its port is in use, so only the last port of the range is
 * tested, and only while no disk has a port near it.
 */
function drbdPorts(state: TableReader): readonly Wanted[] {
  const { first, last } = drbd_ports;
  for (let port = last - 32; port <= last; port += 1)
    if (state.find('disks', `claim port ${port}`).length > 0) return [];
  return [{ port: last, range: [first, last] }];
}

export function serveIdlePorts({ mesh, state, node_uuid }: PathWorld, ports: PortDriver): void {
  const isReceiving = (): boolean =>
    state.find('instances', `incoming ${node_uuid}`).length > 0 ||
    state.find('instances', `owner ${node_uuid}`).some(({ memory_from }) => memory_from);
  mesh.handle('paths.hold', async (_from, { service }) => {
    const host = state.get('nodes', node_uuid)?.secondary_ip;
    if (host === undefined || (service === 'migration' && isReceiving())) return [];
    const held: HeldPort[] = [];
    for (const wanted of service === 'migration' ? migrationPorts(state) : drbdPorts(state))
      if (await ports.expect({ host, port: wanted.port }, hold_ms)) held.push({ ...wanted, host });
    return held;
  });
}

export async function tryIdlePorts({ env, ask }: PathWorld, ports: PortDriver, path: Path): Promise<Verdict> {
  const asked_ms = env.now_ms();
  const service = path.service === 'drbd-range' ? 'drbd-range' : 'migration';
  const held = await ask(path.peer.uuid, 'paths.hold', { service }, ask_timeout_ms).catch(() => []);
  // Give up if the answer is too old, for example because this host was frozen. A migration may be using the
  // port by now.
  if (held.length === 0 || env.now_ms() - asked_ms > ask_timeout_ms) return 'unknown';
  const results = await Promise.all(held.map((to) => ports.connect(to, connect_timeout_ms)));
  for (const [at, result] of results.entries())
    if (isFailure(result)) return portProblem(path, held[at]!, result, held[at]!.range);
  return results.includes('unknown') ? 'unknown' : null;
}
