/**
 * Chooses the few nodes that a host probes in one round, so that its cost does not grow with the cluster.
 * Pure.
 */
import type { Node } from '../../../../config/model.ts';
import type { TableReader } from '../../../../config/store/table-reader.ts';

/** A host that reaches nobody names only so many peers. */
const most_failing = 4;

/** A node that is down or shutting down is a problem of its own, and not one of the paths to it. */
export const isInService = ({ offline, health, returns }: Node): boolean =>
  !offline && health === 'member' && returns === undefined;

/**
 * The other nodes in service, beginning after `self`. Neighbours in the order of member numbers are always
 * connected.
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
  /** The UUIDs of the peers that failed before. They are probed until they work. */
  readonly failing: ReadonlySet<string>;
  /** Whether the peer may take its turn in this round. */
  isAffordable(peer: Node): boolean;
}

/** The first `neighbours` of the ring, those that failed, and one of the rest in turn. */
export function choosePeers(ring: readonly Node[], neighbours: number, round: Round): readonly Node[] {
  const rest = ring.slice(neighbours);
  const failing = rest.filter(({ uuid }) => round.failing.has(uuid));
  const next = failing.length < most_failing ? rest[round.number % rest.length] : undefined;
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
