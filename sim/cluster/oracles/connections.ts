/**
 * Checks that the number of connections between agents is bounded (oracle O10). In a cluster at rest, a Raft
 * non-voter is connected only to the voters, to four neighbours, and to the nodes above and below it in the
 * tree that relays the Raft log. It counts the connections of the simulated network.
 */
import type { SimCluster } from '../cluster.ts';

const neighbours = 4;

/** Returns a message about the first non-voter with too many connections, or null if there is none. */
export function tooManyConnections(cluster: SimCluster): string | null {
  const leader = cluster.leader();
  if (leader === null) return 'no leader';
  const { replica } = leader.member;
  const { voters } = replica.status().configuration;
  const relay_ends = replica.progress().flatMap(({ id, via }) => (via ? [id, via] : []));
  for (const { host, member } of cluster.members()) {
    const id = member.file.member;
    if (voters.includes(id)) continue;
    const most = voters.length + neighbours + relay_ends.filter((end) => end === id).length;
    const count = cluster.links.network.connections(host.peer_id);
    if (count > most)
      return `O10: the non-voter ${host.name} has ${count} connections, expected at most ${most}`;
  }
  return null;
}
