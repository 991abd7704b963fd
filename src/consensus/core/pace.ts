/**
 * How often Raft heartbeats are sent and expected, and for how long a member of the group has nothing to do.
 * All times are in ticks. A relay is a learner that forwards entries to other learners. With adaptive timing,
 * a mode that all members must support, voters get heartbeats more often and learners less often.
 */
import { isLoneVoter, isVoter } from './configuration.ts';
import type { CoreState } from './core-state.ts';

/**
 * With adaptive timing, the learners of a group that is quiet or has relays get one heartbeat out of this
 * many.
 */
const quiet_factor = 5;
/** A group is quiet after this many heartbeats without a commit or a change of the relays. */
const quiet_after_heartbeats = 6;
/**
 * A heartbeat is late after this many ticks more than its interval. One of these ticks only covers rounding.
 */
const late_ticks = 2;

export function heartbeatTicks(s: CoreState): number {
  const { heartbeat_ticks } = s.options;
  return s.adaptive ? Math.ceil(0.75 * heartbeat_ticks) : heartbeat_ticks;
}

/** How much longer than a voter a learner may have to wait for a heartbeat. */
export function learnerDelayTicks(s: CoreState): number {
  return s.adaptive ? (quiet_factor - 1) * heartbeatTicks(s) : 0;
}

/** Whether the heartbeat that the leader is about to send must go to learners too. */
export function learnersAreDue(s: CoreState): boolean {
  const { changed_at, learners_heartbeat_at } = s.lead;
  const is_quiet = s.now - changed_at > quiet_after_heartbeats * heartbeatTicks(s);
  // With relays, entries travel in batches, and a heartbeat between two of them would only wake every
  // learner.
  const is_batched = s.lead.relays.tree.size > 0;
  return !(is_quiet || is_batched) || s.now - learners_heartbeat_at > learnerDelayTicks(s);
}

/** Whether this member is a voter whose leader's heartbeat is late. It is false without adaptive timing. */
export function leaderIsLate(s: CoreState): boolean {
  return watchesLeader(s) && s.silent_ticks >= heartbeatTicks(s) + late_ticks;
}

/**
 * Returns how many ticks the member can sleep before a tick may have an effect, if nothing else happens. It
 * is at least 1.
 */
export function idleTicks(s: CoreState): number {
  if (s.leadership !== null)
    return s.leadership.transfer === null
      ? Math.max(1, heartbeatTicks(s) - s.leadership.heartbeat_elapsed)
      : 1;
  if (isLoneVoter(s.configuration, s.id)) return 1;
  // The member wakes `late_ticks` before its election timer expires, and then on each tick. If its process
  // was stalled, it thus reads the heartbeats that have arrived meanwhile before it campaigns.
  const until_timeout = s.timer.left > late_ticks ? s.timer.left - late_ticks : 1;
  if (!s.promotable) return until_timeout;
  const until_late = watchesLeader(s) ? heartbeatTicks(s) + late_ticks - s.silent_ticks : until_timeout;
  return Math.max(1, Math.min(until_timeout, until_late, Math.floor(s.options.election_ticks / 2)));
}

function watchesLeader(s: CoreState): boolean {
  return s.adaptive && s.role === 'follower' && s.leader !== 0 && isVoter(s.configuration, s.id);
}
