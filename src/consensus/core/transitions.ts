/**
 * Makes a member of any role a follower. Every leadership ends here, so that none of its state is left over:
 * waiting reads fail, and the transfer and the flow control are dropped.
 */

import { invariant } from '../invariant.ts';
import type { MemberId } from '../types.ts';
import { isVoter } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { learnerPatienceTicks } from './relay-plan.ts';

/**
 * Follows `leader` in `term`, where 0 means that no leader is known. The election timer restarts only if a
 * leader is known or this member was the leader, because neither a pre-vote nor a higher term shows that a
 * leader is alive.
 */
export function becomeFollower(s: CoreState, term: number, leader: MemberId): void {
  if (s.leadership !== null) {
    // A leader is part of the majority for each of its own heartbeats, so its last contact with a leader is
    // now.
    s.contact.heard(s.term, s.now);
    s.contact.left();
  }
  if (term > s.term) {
    s.enterTerm(term);
  } else {
    invariant(term === s.term, () => `term ${term} is behind ${s.term}`);
    invariant(leader === 0 || s.leader === 0 || s.leader === leader, () => {
      return `two leaders in term ${term}: ${s.leader} and ${leader}`;
    });
  }
  if (s.leadership !== null) {
    s.outbox.fail(s.leadership.rounds.abandon());
    s.leadership = null;
    s.timer.rest();
    s.silent_ticks = 0;
  }
  s.role = 'follower';
  s.votes.clear();
  s.leader = leader;
  if (leader !== 0) {
    s.timer.rest();
    s.silent_ticks = 0;
    s.contact.heard(term, s.now);
    if (!isVoter(s.configuration, s.id)) s.timer.postpone(learnerPatienceTicks(s));
  }
}
