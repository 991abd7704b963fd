/**
 * Pure functions that decide whether the cluster may be recovered on this host, from its own Raft state and
 * from the direct answers of all other nodes. A recovery must never be allowed while any node knows a leader,
 * while a majority of the voters answers, or on a host whose Raft log is behind that of another survivor.
 */
import { isJoint } from '../../../consensus/core/configuration.ts';
import { quorumVote } from '../../../consensus/core/quorum.ts';
import type { Configuration } from '../../../consensus/types.ts';
import type { RecoverAnswer } from '../../base/peer-calls.ts';

export interface RecoverPeer {
  readonly name: string;
  readonly member: number;
  /** Null if the node does not answer. */
  readonly answer: RecoverAnswer | null;
  /**
   * Since when the node has been unreachable, in Unix seconds. Null if it answers, or has not been connected
   * since this agent started.
   */
  readonly silent_since: number | null;
}

export interface RecoverView {
  readonly self: { readonly name: string; readonly member: number; readonly answer: RecoverAnswer };
  readonly configuration: Configuration;
  readonly peers: readonly RecoverPeer[];
}

export interface RecoverVerdict {
  /** Why the cluster may not be recovered on this host, or null if it may. */
  readonly refusal: string | null;
  readonly next: string;
}

/**
 * Whether the Raft log of `a` is more up to date than that of `b`, by the rule for elections (Ongaro's Raft
 * thesis, section 3.6.1).
 */
export function isAhead(a: RecoverAnswer, b: RecoverAnswer): boolean {
  return a.last_term > b.last_term || (a.last_term === b.last_term && a.last_index > b.last_index);
}

export function judgeRecovery({ self, configuration, peers }: RecoverView): RecoverVerdict {
  const refused = (refusal: string, next: string): RecoverVerdict => ({ refusal, next });
  const known = [{ ...self, silent_since: null }, ...peers];
  const nameOf = (member: number) => known.find((one) => one.member === member)?.name ?? `member ${member}`;
  if (self.answer.faulty)
    return refused('the storage of this host is damaged: its Raft log may be incomplete', 'skein status');
  for (const { name, answer } of known) {
    if (answer === null || answer.leader === 0) continue;
    const of = nameOf(answer.leader);
    return refused(
      answer.leader === self.member || name === of
        ? `${of} is the leader`
        : `${name} can reach the leader, ${of}`,
      'skein status; a cluster with a leader needs no recovery. If the leader has just failed, try again in a few seconds',
    );
  }
  const sound = known.filter(({ answer }) => answer !== null && !answer.faulty);
  const voteOf = (member: number) => sound.some((one) => one.member === member);
  if (quorumVote(configuration, voteOf) === 'won') {
    const names = sound.map(({ name }) => name).join(', ');
    return refused(
      `a majority of the voters is reachable (${names}) and can elect a leader`,
      'wait a few seconds, then skein status',
    );
  }
  const best = sound.reduce((a, b) => (b.answer && a.answer && isAhead(b.answer, a.answer) ? b : a));
  if (best.member !== self.member && best.answer !== null) {
    const { last_index, last_term } = best.answer;
    const own = self.answer;
    return refused(
      `${best.name} has a newer Raft log (entry ${last_index}, term ${last_term}) than this host (entry ${own.last_index}, term ${own.last_term})`,
      `skein cluster recover on ${best.name}`,
    );
  }
  return { refusal: null, next: '' };
}

/**
 * Returns the members that currently vote, without duplicates. During a change of voters, this includes the
 * outgoing ones.
 */
export function votersOf(configuration: Configuration): readonly number[] {
  const { voters, voters_outgoing } = configuration;
  return isJoint(configuration) ? [...new Set([...voters, ...voters_outgoing])] : voters;
}
