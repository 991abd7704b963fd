/**
 * Chooses the few nodes that a host tests (probes) in one round of its network health checks, so that the
 * cost does not grow with the cluster. This file does no I/O.
 */
import type { Node } from '../../../../config/model.ts';
import type { TableReader } from '../../../../config/store/table-reader.ts';

/**
 * No new peers are probed once this many are failing, so a host that reaches nobody reports only a few peers.
 */
const max_failing = 4;

/**
 * Returns whether a node should be probed. A node that is down or shutting down is reported separately, and
 * its network paths are not at fault.
 */
export const isInService = ({ offline, health, returns }: Node): boolean =>
  !offline && health === 'member' && returns === undefined;

/**
 * Returns the ring: the other nodes that are in service, in the order of their Raft member IDs and starting
 * after `self`. The agents of neighbours in that order always keep a connection to each other.
 */
export function ringAfter(self: Node, nodes: readonly Node[]): readonly Node[] {
  const ring = nodes.filter(isInService).sort((a, b) => a.member - b.member);
  return [
    ...ring.filter(({ member }) => member > self.member),
    ...ring.filter(({ member }) => member < self.member),
  ];
}

/** The nodes to which the guests of `self` can move. */
export function groupRing(state: TableReader, self: Node): readonly Node[] {
  const hosts = state.list('nodes').filter(({ group, vm_capable }) => vm_capable && group === self.group);
  return self.vm_capable ? ringAfter(self, hosts) : [];
}

export interface Round {
  readonly number: number;
  /** The UUIDs of the peers whose last probe failed. They are probed in every round until they work again. */
  readonly failing: ReadonlySet<string>;
  /**
   * Returns whether the peer is cheap enough to probe in this round, for example because a connection to it
   * exists. It is asked only about the peer that is next in the rotation.
   */
  isAffordable(peer: Node): boolean;
}

/**
 * Returns the peers to probe: the first `neighbours` nodes of the ring, the failing nodes, and one of the
 * remaining nodes in rotation.
 */
export function choosePeers(ring: readonly Node[], neighbours: number, round: Round): readonly Node[] {
  const rest = ring.slice(neighbours);
  const failing = rest.filter(({ uuid }) => round.failing.has(uuid));
  const next = failing.length < max_failing ? rest[round.number % rest.length] : undefined;
  return [
    ...new Set([
      ...ring.slice(0, neighbours),
      ...failing,
      ...(next && round.isAffordable(next) ? [next] : []),
    ]),
  ];
}

/** The nodes that have the other replica of a disk on `node`. */
export function replicaPartners(
  state: TableReader,
  node: Node,
  isWanted: (template: string) => boolean,
): readonly Node[] {
  const disks = state.find('disks', `copy ${node.uuid}`).filter(({ dev_type }) => isWanted(dev_type));
  const uuids = new Set(disks.flatMap(({ mirror }) => mirror?.nodes ?? []));
  return ringAfter(
    node,
    [...uuids].flatMap((uuid) => state.get('nodes', uuid) ?? []),
  );
}
