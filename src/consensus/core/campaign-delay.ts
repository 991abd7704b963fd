/**
 * Decides which voter campaigns first when the connection to the leader closes or its host is unreachable.
 * All voters notice that at about the same time, and would split the vote if they campaigned at once. They
 * therefore start in the order of their member numbers.
 */
import type { Configuration, MemberId } from '../types.ts';

/**
 * The delay between two voters' campaigns. It is long enough for a pre-vote and a vote within one site's
 * network.
 */
const ticks_apart = 2;

/**
 * Returns how many ticks `id` waits before it campaigns after `leader` is lost. The remaining voter with the
 * lowest number does not wait.
 */
export function campaignDelay(configuration: Configuration, id: MemberId, leader: MemberId): number {
  const { voters, voters_outgoing } = configuration;
  const others = [...new Set([...voters, ...voters_outgoing])].filter((voter) => voter !== leader);
  return ticks_apart * others.filter((voter) => voter < id).length;
}
