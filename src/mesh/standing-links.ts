/**
 * Decides which links to other nodes (members) a host keeps open although it has nothing to send
 * (docs/internals/mesh.md). Such a link is called standing. The rule is symmetric, so two hosts with the same
 * members and Raft voters agree about their link.
 */
import { mesh_limits } from './limits.ts';

/** `full`: every link is standing, as releases before feature level 3 expect. */
export type Topology =
  | { readonly kind: 'full' }
  | {
      readonly kind: 'sparse';
      readonly voters: readonly number[];
      /** Multiplies the timeouts of all links but those between voters. The default is 1. */
      readonly timeout_factor?: number;
    };

/**
 * - `full`: a link of the full mesh. Only the lower peer ID dials it.
 * - `voters`: both ends are voters. A failure is noticed within seconds even if nothing is sent.
 * - `standing`: it is kept open, but rarely checked while it is idle.
 * - `on-demand`: it is dialled when it is needed, and closed when it is idle.
 */
export type LinkKind = 'full' | 'voters' | 'standing' | 'on-demand';

/** The members to which `self` has a standing link. The links to all others are `on-demand`. */
export function standingLinks(
  self: number,
  members: readonly number[],
  topology: Topology,
): ReadonlyMap<number, LinkKind> {
  const others = members.filter((member) => member !== self);
  if (topology.kind === 'full') return new Map(others.map((member) => [member, 'full']));
  const { voters } = topology;
  if (voters.includes(self))
    return new Map(others.map((member) => [member, voters.includes(member) ? 'voters' : 'standing']));
  const kept = [...others.filter((member) => voters.includes(member)), ...ringNeighbours(self, members)];
  return new Map(kept.map((member) => [member, 'standing']));
}

/**
 * Returns the nearest members on both sides of `self`, with all member numbers arranged in a ring. A host
 * that is not in the list has no neighbours. Such a host is still replaying the Raft log from before it
 * joined.
 */
function ringNeighbours(self: number, members: readonly number[]): readonly number[] {
  const ring = members.toSorted((a, b) => a - b);
  const at = ring.indexOf(self);
  if (at < 0) return [];
  const others = [...ring.slice(at + 1), ...ring.slice(0, at)];
  return [...others.slice(0, mesh_limits.ring_neighbours), ...others.slice(-mesh_limits.ring_neighbours)];
}
