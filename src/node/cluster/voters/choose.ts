/**
 * Ranks members to choose the best learner to promote, the weakest voter to demote, and the best voter to
 * become the leader. Each ranking is a total order, so any leader with the same view makes the same choice.
 */
import type { MemberId } from '../../../consensus/types.ts';
import type { VoterFacts } from './view.ts';

type Rank = readonly number[];

function byRank(rank: (id: MemberId) => Rank): (a: MemberId, b: MemberId) => number {
  return (a, b) => {
    const [ranks, others] = [rank(a), rank(b)];
    for (const [at, value] of ranks.entries()) {
      const difference = value - (others[at] ?? 0);
      if (difference !== 0) return difference;
    }
    return a - b;
  };
}

const no = (is: boolean) => (is ? 0 : 1);

/** Returns the number of failure domains that `id` shares with each of `others`, summed over all of them. */
function crowding(facts: VoterFacts, id: MemberId, others: readonly MemberId[]): number {
  const mine = facts.node(id)?.domains ?? [];
  return others
    .filter((other) => other !== id)
    .reduce((sum, other) => {
      const theirs = facts.node(other)?.domains ?? [];
      return sum + mine.filter((domain) => theirs.includes(domain)).length;
    }, 0);
}

/**
 * Returns the best of `learners` to add to `voters`, or undefined if there is none. It prefers master
 * candidates, then nodes in failure domains with fewer voters, then witnesses (nodes that run no guests).
 */
export function bestLearner(
  facts: VoterFacts,
  learners: readonly MemberId[],
  voters: readonly MemberId[],
): MemberId | undefined {
  const rank = (id: MemberId) => [
    no(facts.node(id)?.master_candidate === true),
    crowding(facts, id, voters),
    no(facts.isWitness(id)),
  ];
  return learners.toSorted(byRank(rank))[0];
}

/**
 * Returns the voter to demote first, which is never the leader. Returns undefined if there is no other voter.
 */
export function weakestVoter(facts: VoterFacts, voters: readonly MemberId[]): MemberId | undefined {
  const rank = (id: MemberId) => [
    no(facts.barred(id) !== ''),
    no(facts.isLost(id)),
    no(!facts.isLive(id)),
    no(facts.unfit(id) !== ''),
    no(facts.node(id)?.master_candidate !== true),
    -crowding(facts, id, voters),
    no(!facts.isWitness(id)),
    -id,
  ];
  return voters.filter((id) => id !== facts.view.self).toSorted(byRank(rank))[0];
}

/**
 * Returns the best voter to take over the leadership, which must be fit and caught up. It prefers voters that
 * can serve the master IP, then hosts of guests over witnesses, then master candidates, then the smallest
 * lag.
 */
export function bestHeir(facts: VoterFacts): MemberId | undefined {
  const { self, configuration, progress, master_ip } = facts.view;
  const rank = (id: MemberId) => [
    no(master_ip?.able.has(id) === true),
    no(!facts.isWitness(id)),
    no(facts.node(id)?.master_candidate === true),
    progress.get(id)?.lag ?? 0,
  ];
  return configuration.voters
    .filter((id) => id !== self && facts.unfit(id) === '' && facts.isCaughtUp(id))
    .toSorted(byRank(rank))[0];
}

/**
 * Returns the failure domain with the most votes, and their number. If no voter is in a domain, the name is
 * empty and the number is 0.
 */
export function largestDomain(
  facts: VoterFacts,
  voters: readonly MemberId[],
): { readonly votes: number; readonly domain: string } {
  const votes = new Map<string, number>();
  for (const id of voters)
    for (const domain of facts.node(id)?.domains ?? []) votes.set(domain, (votes.get(domain) ?? 0) + 1);
  let largest = { votes: 0, domain: '' };
  for (const [domain, count] of [...votes].sort(([a], [b]) => (a < b ? -1 : 1)))
    if (count > largest.votes) largest = { votes: count, domain };
  return largest;
}
