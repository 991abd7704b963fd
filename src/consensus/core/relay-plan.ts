/**
 * Plans, on the Raft leader, which learners forward entries to other learners (docs/internals/consensus.md).
 * To "feed" a member is to send it entries and heartbeats. With many learners, the leader feeds a few, and
 * these "relays" feed the others in a tree. The leader keeps flow control (`lead.progress`) for the members
 * that it feeds, and only the relays' reports for the others. A round is one numbered heartbeat. With
 * adaptive timing, a mode that all members must support, learners get heartbeats less often, and get entries
 * in batches.
 *
 * Votes, commits and the confirmation of the leadership never depend on relays, because only learners are in
 * the tree. The leader feeds a member directly as soon as it becomes a voter, stops answering, or needs
 * entries that its relay no longer has.
 */

import type { MemberId, MemberProgress, RelayReport } from '../types.ts';
import type { CoreState } from './core-state.ts';
import { heartbeatTicks, learnerDelayTicks } from './pace.ts';
import { Progress } from './progress.ts';
import { branchesBelow, levelsOf, max_depth, nextTree, root } from './relay-tree.ts';
import type { RelayLimits, Relays } from './relay-types.ts';

/** The default limits. docs/internals/consensus.md describes them under "Relays". */
export const relay_limits: RelayLimits = { over: 20, fan_out: 16 };

type RelayedProgress = Omit<MemberProgress, 'learner' | 'faulty'>;

/**
 * A learner that the leader feeds directly loses its place in the tree after this many heartbeat intervals
 * without an answer. The function `patience` lengthens that timeout under adaptive timing.
 */
const direct_heartbeats = 3;
/**
 * The same limit for a learner below a relay. It allows as many losses, plus one heartbeat of delay for each
 * level.
 */
const relayed_heartbeats = 6;
/** For this many election timeouts, a learner is not placed below a relay that has failed to reach it. */
const shun_timeouts = 15;
/**
 * With adaptive timing, a learner that its relay failed to reach stays out of the tree for this many election
 * timeouts. A slow learner would otherwise cost one new connection after another.
 */
const rest_timeouts = 10;

export function noRelays(): Relays {
  return {
    tree: new Map(),
    relayed: new Map(),
    below: new Map(),
    shunned: new Map(),
    resting: new Map(),
    commits: [],
  };
}

/** Whether the group has so many learners that relays feed them. */
export function usesRelays(s: CoreState): boolean {
  return s.configuration.learners.length > limitsOf(s).over;
}

/**
 * Returns how many ticks longer than a voter a learner waits for a heartbeat before it forgets its leader. If
 * the learner's relay fails, the leader thus has time to replace the relay first.
 */
export function learnerPatienceTicks(s: CoreState): number {
  // One level is added, because the leader's own wait begins only when the learner's last report has arrived.
  return s.adaptive && usesRelays(s) ? patience(s, relayed_heartbeats, max_depth + 1) : learnerDelayTicks(s);
}

/** Plans the tree before each heartbeat. The leader itself feeds the members that no relay reaches. */
export function planRelays(s: CoreState): void {
  const { relays } = s.lead;
  const { fan_out } = limitsOf(s);
  relays.commits.push(s.commit);
  // A healthy relay may seem to lag by this much: an entry waits for its batch, and the report of a relay on
  // the second level waits for the next batch.
  const lag_heartbeats = patience(s, relayed_heartbeats, max_depth - 1) / heartbeatTicks(s);
  while (relays.commits.length > lag_heartbeats) relays.commits.shift();
  const wanted = usesRelays(s);
  if (!wanted && relays.tree.size === 0) return;
  takeBackUnreachable(s);
  const learners = wanted ? s.configuration.learners.filter((id) => mayBePlaced(s, id)) : [];
  const late = relays.commits[0] ?? 0;
  follow(
    s,
    nextTree(relays.tree, {
      learners,
      fan_out,
      mayRelay: (id) => matchHeard(s, id) >= late,
      avoids: (child, parent) => relays.shunned.size > 0 && relays.shunned.has(`${child}>${parent}`),
    }),
  );
}

/**
 * Records a relay's reports on the learners below it. A report is used only if the learner has answered a
 * newer round.
 */
export function takeReports(s: CoreState, reports: readonly RelayReport[]): void {
  for (const { id, match, round } of reports) {
    const known = s.lead.relays.relayed.get(id);
    if (known === undefined || round <= known.round || round > s.lead.rounds.begun) continue;
    known.round = round;
    known.heard_at = s.now;
    known.match = Math.max(known.match, Math.min(match, s.log.lastIndex));
  }
}

/**
 * Removes a member from the tree, so that the leader feeds it directly, for example after its connection has
 * closed.
 */
export function takeBack(s: CoreState, id: MemberId): void {
  const { relays, progress } = s.lead;
  if (relays.tree.delete(id)) s.lead.changed_at = s.now;
  const known = relays.relayed.get(id);
  if (known === undefined) return;
  relays.relayed.delete(id);
  // Sending restarts after the reported index. `match` stays 0 until the member itself acknowledges entries,
  // so that no commit depends on a relay's report.
  const next = Math.min(known.match, s.log.lastIndex) + 1;
  const own = new Progress(id, next, known.heard_at, s.options);
  own.reported = known.match;
  progress.set(id, own);
}

/**
 * Makes the leader feed all members below a relay that needs a snapshot, because that relay loses the entries
 * that they lack. If the leader waited for their timeouts, these nodes could go without entries for so long
 * that their leases would expire, which stops their high-availability guests.
 */
export function takeBackBelow(s: CoreState, relay: MemberId): void {
  for (const [id, parent] of [...s.lead.relays.tree]) {
    if (parent !== relay) continue;
    takeBackBelow(s, id);
    takeBack(s, id);
  }
}

/** Returns the last reported progress of the learners below relays, for status output. */
export function relayedProgress(s: CoreState): RelayedProgress[] {
  const { relayed, tree } = s.lead.relays;
  return [...relayed].map(([id, { match, heard_at }]) => {
    const active =
      s.now - heard_at < s.options.election_ticks + max_depth * learnerDelayTicks(s) && !s.faulty.has(id);
    return { id, match, state: 'replicate', active, via: tree.get(id)! };
  });
}

/**
 * Call it after a membership change. Learners keep their places, new voters leave the tree, and removed
 * members are forgotten.
 */
export function followMembers(s: CoreState, members: ReadonlySet<MemberId>): void {
  const { relays, progress } = s.lead;
  const learners = new Set(s.configuration.learners);
  for (const id of [...relays.tree.keys()]) if (!learners.has(id)) takeBack(s, id);
  for (const id of [...progress.keys()]) if (!members.has(id)) progress.delete(id);
}

/**
 * Returns how many ticks to wait for a learner's answer. With adaptive timing, each level of the tree delays
 * an answer by one of the learners' rare heartbeats.
 */
function patience(s: CoreState, heartbeats: number, levels: number): number {
  const factor = s.adaptive ? (s.options.relayTimeoutFactor?.() ?? 1) : 1;
  return Math.ceil(factor * (heartbeats * heartbeatTicks(s) + levels * learnerDelayTicks(s)));
}

function takeBackUnreachable(s: CoreState): void {
  const { tree, relayed, shunned, resting } = s.lead.relays;
  for (const [pair, until] of shunned) if (s.now > until) shunned.delete(pair);
  for (const [id, until] of resting) if (s.now > until) resting.delete(id);
  // A node that gets no entries for the failover timeout loses its lease, which permits it to run
  // high-availability guests. The leader must not wait that long, so it allows only for the learner's actual
  // depth in the tree, and not for the maximum.
  const levels = levelsOf(tree);
  for (const [id, { heard_at }] of [...relayed]) {
    if (s.now - heard_at <= patience(s, relayed_heartbeats, levels.get(id) ?? max_depth)) continue;
    shunned.set(`${id}>${tree.get(id)}`, s.now + shun_timeouts * s.options.election_ticks);
    if (s.adaptive) resting.set(id, s.now + rest_timeouts * s.options.election_ticks);
    takeBack(s, id);
  }
}

/**
 * Whether a learner may be in the tree. One that has a place keeps it while it is reachable. A new one must
 * also be nearly up to date, and have the committed configuration, so that it knows that it is a learner.
 */
function mayBePlaced(s: CoreState, id: MemberId): boolean {
  if (s.faulty.has(id)) return false;
  const { progress, relays } = s.lead;
  if (relays.relayed.has(id)) return true;
  const own = progress.get(id);
  if (own === undefined || own.state === 'snapshot' || relays.resting.has(id)) return false;
  if (s.now - own.heard_at > patience(s, direct_heartbeats, 1)) return false;
  if (relays.tree.has(id)) return true;
  const settled = s.configs.current_index <= s.commit && own.match >= s.configs.current_index;
  return (
    settled &&
    own.state === 'replicate' &&
    own.match >= (relays.commits.at(-relayed_heartbeats) ?? relays.commits[0] ?? 0)
  );
}

function matchHeard(s: CoreState, id: MemberId): number {
  return s.lead.relays.relayed.get(id)?.match ?? s.lead.progress.get(id)?.match ?? 0;
}

/**
 * Makes `tree` the current relay tree, and updates the progress tracking and the relays' assignments to
 * match.
 */
function follow(s: CoreState, tree: Map<MemberId, MemberId>): void {
  const { relays, progress, rounds } = s.lead;
  const before = relays.tree;
  for (const id of [...relays.relayed.keys()]) if ((tree.get(id) ?? root) === root) takeBack(s, id);
  for (const [id, parent] of tree) {
    if (parent === root || before.get(id) === parent) continue;
    relays.relayed.set(id, { match: matchHeard(s, id), round: rounds.begun, heard_at: s.now });
    progress.delete(id);
    s.lead.changed_at = s.now;
  }
  if (tree.size !== before.size) s.lead.changed_at = s.now;
  relays.tree = tree;
  relays.below.clear();
  for (const { id, below } of branchesBelow(tree, root)) if (below.length > 0) relays.below.set(id, below);
}

function limitsOf(s: CoreState): RelayLimits {
  return s.options.relays ?? relay_limits;
}
