/**
 * Tests whether the TCP ports of other nodes can be reached. The nodes form a ring. In each round, every node
 * is probed by its neighbour in the ring, and by the other nodes in rotation.
 */
import { usesDiskGate, usesDrbd } from '../../../../config/disk-templates.ts';
import type { Node } from '../../../../config/model.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import type { Probe } from '../probe.ts';
import { migrationPorts, serveIdlePorts, tryIdlePorts } from './idle-ports.ts';
import { every_ms, isWorthAsking, type PathWorld } from './path-world.ts';
import { choosePeers, groupRing, replicaPartners, ringAfter } from './peers.ts';
import { type Path, pathId, type Service, type Verdict } from './port-problems.ts';
import { serveStandingPorts, tryStandingPort } from './standing-ports.ts';

/**
 * The number of neighbours that are probed on request. With four, `cluster verify` tests every pair of nodes
 * in a cluster of five.
 */
const requested_neighbours = 4;

const isIdle = (service: Service): boolean => service === 'migration' || service === 'drbd-range';

/**
 * Returns the nodes whose replication ports to probe: those that share a disk with this node, and the next
 * neighbour in the group. The neighbour is included because a repair may put a new replica on any node of the
 * group.
 */
function replicaRing(
  { state }: PathWorld,
  self: Node,
  isWanted: (template: string) => boolean,
): readonly Node[] {
  const group = groupRing(state, self);
  const isUsedOn = ({ uuid }: Node): boolean =>
    state.find('disks', `copy ${uuid}`).some(({ dev_type }) => isWanted(dev_type));
  if (![self, ...group].some(isUsedOn)) return [];
  return [...new Set([...group.slice(0, 1), ...replicaPartners(state, self, isWanted)])];
}

function ringsOf(world: PathWorld, self: Node): readonly (readonly [Service, readonly Node[]])[] {
  const { state } = world;
  const all = ringAfter(self, state.list('nodes'));
  return [
    ['agent', all],
    ['keeper', all],
    ['mirror', replicaRing(world, self, usesDiskGate)],
    ['drbd-range', replicaRing(world, self, usesDrbd)],
    ['migration', migrationPorts(state).length > 0 ? groupRing(state, self) : []],
  ];
}

/**
 * Adds to a problem of the agent port whether this agent is still connected to the peer, for example because
 * the peer opened the connection. If not, the problem is marked `avoid`, so that a failover prefers other
 * nodes to this one: a leader cannot start guests on a node that it has no connection to.
 */
function withConnection({ mesh }: PathWorld, { service, peer }: Path, verdict: Verdict): Verdict {
  if (service !== 'agent' || verdict === null || verdict === 'unknown') return verdict;
  return mesh.isUp(peer.member) ? { ...verdict, is_bypassed: true } : { ...verdict, avoid: true };
}

export function createPortProbe(world: PathWorld): Probe | null {
  const ports = world.drivers.paths?.ports;
  if (ports === undefined) return null;
  serveStandingPorts(world, ports);
  serveIdlePorts(world, ports);
  let last = new Map<string, HostProblem>();
  let confirmed = new Set<string>();
  let number = 0;

  function choosePaths(self: Node, is_requested: boolean): readonly Path[] {
    return ringsOf(world, self).flatMap(([service, ring]) => {
      const failing = new Set(
        ring.filter((peer) => last.has(pathId({ service, peer }))).map(({ uuid }) => uuid),
      );
      const isAffordable = (peer: Node): boolean => !isIdle(service) || isWorthAsking(world, peer);
      const peers = choosePeers(ring, is_requested ? requested_neighbours : 1, {
        number,
        failing,
        isAffordable,
      });
      // `cluster verify` must not make every node open new mesh connections.
      const isCheap = (peer: Node): boolean =>
        !is_requested ||
        !isIdle(service) ||
        peer === ring[0] ||
        failing.has(peer.uuid) ||
        world.mesh.isUp(peer.member);
      return peers.filter(isCheap).map((peer) => ({ service, peer }));
    });
  }

  return {
    name: 'ports of other nodes',
    every_ms,
    async run(is_requested) {
      const self = world.state.get('nodes', world.node_uuid);
      number += 1;
      const found = await Promise.all(
        (self ? choosePaths(self, is_requested) : []).map(async (path) => {
          const verdict = await (isIdle(path.service) ? tryIdlePorts : tryStandingPort)(world, ports, path);
          return { id: pathId(path), verdict: withConnection(world, path, verdict) };
        }),
      );
      const before = last;
      last = new Map();
      for (const { id, verdict } of found) {
        // If a test has no result, keep the previous problem only if it was confirmed. An unconfirmed problem
        // may have come from the peer shutting down.
        const problem = verdict === 'unknown' ? confirmed.has(id) && before.get(id) : verdict;
        if (problem) last.set(id, problem);
      }
      confirmed = new Set([...last.keys()].filter((id) => before.has(id)));
      return [...last.values()];
    },
    stop: ports.close,
  };
}
