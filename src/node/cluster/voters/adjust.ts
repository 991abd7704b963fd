/**
 * Pure functions that choose the Raft voters. They compare the cluster's nodes with the Raft group, and
 * return the single next step with its reason. docs/internals/consensus.md describes the rules.
 *
 * - The final number of voters is never even.
 * - The leader never loses its vote before it has handed over the leadership.
 * - The loss of a node never reduces the number of voters.
 * - No vote moves without a reason. A voter that was replaced while it was lost stays a learner when it
 *   returns, unless its replacement is not a master candidate.
 */
import type { MemberId } from '../../../consensus/types.ts';
import { bestHeir, bestLearner, largestDomain, weakestVoter } from './choose.ts';
import { change, names, none, type VoterStep } from './step.ts';
import { VoterFacts, type VoterView } from './view.ts';

/** A rule returns the next step, or null if it does not apply. */
type Rule = (facts: VoterFacts) => VoterStep | null;

/**
 * The first rule that applies wins. The rules before `pace` are not rate-limited, because they end states
 * that should not last.
 */
const rules: readonly Rule[] = [
  underWay,
  leaderUnfit,
  leaderCannotServe,
  bootstrap,
  evenNumber,
  formerVoter,
  pace,
  barredVoter,
  surplus,
  unfitVoter,
  growth,
  standByYields,
  spread,
  witnessLeads,
];

/** Returns what the leader should do next to adjust the voters. */
export function adjustVoters(view: VoterView): VoterStep {
  const facts = new VoterFacts(view);
  for (const rule of rules) {
    const step = rule(facts);
    if (step !== null) return step;
  }
  return none(incomplete(facts));
}

/**
 * Returns the next step to remove `member` from the Raft group permanently (`skein node remove`). An operator
 * is waiting, so the usual delays do not apply. If the member is the leader, it first hands over the
 * leadership, and the new leader continues when it is asked again. Returns `none` with an empty reason if the
 * member is not in the group.
 */
export function leaveStep(view: VoterView, member: MemberId): VoterStep {
  const facts = new VoterFacts({ ...view, nodes: view.nodes.filter((node) => node.member !== member) });
  const name = view.nodes.find((node) => node.member === member)?.name ?? `member ${member}`;
  const { voters, learners } = view.configuration;
  const under_way = underWay(facts);
  if (under_way !== null) return under_way;
  if (learners.includes(member))
    return { type: 'change', changes: [{ type: 'remove', id: member }], reason: `${name} leaves` };
  if (!voters.includes(member)) return none('');
  if (member === view.self)
    return leaderUnfit(facts) ?? none(`${name} is the leader, and no other node can take over`);
  return takeVote(facts, member, `${name} leaves`, (id) => facts.isCaughtUp(id));
}

function underWay({ view }: VoterFacts): VoterStep | null {
  const { voters, voters_outgoing } = view.configuration;
  if (voters_outgoing.length > 0) return none('a voter change is in progress');
  return voters.includes(view.self) ? null : none('the leader is leaving the Raft group');
}

/**
 * A leader that is unfit to vote hands over the leadership first, and loses its vote later. If it is the only
 * voter, a second voter is added to take over.
 */
function leaderUnfit(facts: VoterFacts): VoterStep | null {
  const { self, configuration } = facts.view;
  const unfit = facts.unfit(self);
  if (unfit === '') return null;
  const why = `${facts.name(self)} is the leader and ${unfit}`;
  const heir = bestHeir(facts);
  if (heir !== undefined)
    return { type: 'hand-over', to: heir, reason: `${why}: ${facts.name(heir)} takes over` };
  if (configuration.voters.length > 1) return null;
  const second = bestLearner(
    facts,
    fitLearners(facts).filter((id) => facts.isCaughtUp(id)),
    [],
  );
  if (second === undefined) return null;
  return change(
    facts,
    [second],
    [],
    `${why}: ${facts.name(second)} becomes a voter so that it can take over`,
  );
}

/**
 * A leader that cannot serve the master IP hands over the leadership, but only to a voter that can. It keeps
 * its vote.
 */
function leaderCannotServe(facts: VoterFacts): VoterStep | null {
  const { self, master_ip } = facts.view;
  const heir = master_ip?.trouble ? bestHeir(facts) : undefined;
  if (heir === undefined || !master_ip?.able.has(heir)) return null;
  const why = `${facts.name(self)} cannot serve the master IP (${master_ip.trouble})`;
  return { type: 'hand-over', to: heir, reason: `${why}: ${facts.name(heir)} takes over` };
}

/**
 * Adds voters without the usual delays if all current voters are healthy and there are merely too few, as in
 * a new cluster.
 */
function bootstrap(facts: VoterFacts): VoterStep | null {
  const { voters } = facts.view.configuration;
  const are_healthy = voters.every((id) => facts.isLive(id) && facts.unfit(id) === '');
  return are_healthy ? grow(facts, (id) => facts.isCaughtUp(id)) : null;
}

/**
 * Removes a voter if their number is even. That happens after a handover from a single voter, or if a leader
 * died between two steps.
 */
function evenNumber(facts: VoterFacts): VoterStep | null {
  const { voters } = facts.view.configuration;
  if (voters.length % 2 === 1) return null;
  const drop = weakestVoter(facts, voters);
  if (drop === undefined) return null;
  const why = facts.unfit(drop) === '' ? 'the number of voters is even' : `it ${facts.unfit(drop)}`;
  return change(facts, [], [drop], `${facts.name(drop)} loses its vote: ${why}`);
}

/**
 * Removes a voter whose member ID no longer belongs to any node, because its node has rejoined with a new ID.
 * The old ID cannot vote, so it is replaced without the usual delays. The number of voters is not reduced for
 * this, because the node is coming back.
 */
function formerVoter(facts: VoterFacts): VoterStep | null {
  const { self, configuration } = facts.view;
  const orphaned = configuration.voters.filter((id) => id !== self && facts.node(id) === undefined);
  const former = weakestVoter(facts, orphaned);
  if (former === undefined) return null;
  const rest = configuration.voters.filter((id) => id !== former);
  if (rest.length % 2 === 0 && rest.length < facts.target) {
    const ready = fitLearners(facts).filter((id) => facts.isCaughtUp(id));
    if (bestLearner(facts, ready, rest) === undefined) return none(incomplete(facts));
  }
  const reason = `${facts.name(former)} ${facts.barred(former)}`;
  return takeVote(facts, former, reason, (id) => facts.isCaughtUp(id));
}

function pace(facts: VoterFacts): VoterStep | null {
  const { configuration, since_change_ms, limits } = facts.view;
  const suspects = configuration.voters.filter((id) => facts.isSuspect(id));
  if (suspects.length > 1) return none(`waiting to see whether ${names(facts, suspects)} recover`);
  if (since_change_ms < limits.between_ms) return none('waiting after the last voter change');
  return null;
}

function barredVoter(facts: VoterFacts): VoterStep | null {
  const { self, configuration } = facts.view;
  const barred = configuration.voters.filter((id) => id !== self && facts.barred(id) !== '');
  const first = weakestVoter(facts, barred);
  if (first === undefined) return null;
  const reason = `${facts.name(first)} ${facts.barred(first)}`;
  return takeVote(facts, first, reason, (id) => facts.isStable(id));
}

/**
 * Demotes voters if there are more than the target, because the candidate pool has shrunk or fewer hosts may
 * vote.
 */
function surplus(facts: VoterFacts): VoterStep | null {
  const { voters } = facts.view.configuration;
  const { target } = facts;
  if (voters.length <= target) return null;
  const drop: MemberId[] = [];
  let left = voters;
  while (left.length > target) {
    const weakest = weakestVoter(facts, left);
    if (weakest === undefined) return null;
    drop.push(weakest);
    left = left.filter((id) => id !== weakest);
  }
  return change(
    facts,
    [],
    drop,
    `reducing the voters from ${voters.length} to ${target}: demoting ${names(facts, drop)}`,
  );
}

/**
 * Replaces one unfit voter with a stable learner in a single change, so that the number of voters never
 * drops.
 */
function unfitVoter(facts: VoterFacts): VoterStep | null {
  const { self, configuration } = facts.view;
  const { voters } = configuration;
  const unfit = voters.filter((id) => id !== self && facts.unfit(id) !== '');
  const drop = weakestVoter(facts, unfit);
  if (drop === undefined) return null;
  const rest = voters.filter((id) => id !== drop);
  const stable = fitLearners(facts).filter((id) => facts.isStable(id));
  const add = bestLearner(facts, stable, rest);
  if (add === undefined) return null;
  return change(
    facts,
    [add],
    [drop],
    `${facts.name(drop)} ${facts.unfit(drop)}: ${facts.name(add)} votes instead`,
  );
}

function growth(facts: VoterFacts): VoterStep | null {
  return grow(facts, (id) => facts.isStable(id));
}

/**
 * A node with `master_candidate=no` loses its vote, as in Ganeti, once a candidate is ready to replace it. A
 * leader first hands over the leadership. The swap is skipped if it would concentrate a majority of the votes
 * in one failure domain, because `spread` would undo it.
 */
function standByYields(facts: VoterFacts): VoterStep | null {
  const { self, configuration, limits } = facts.view;
  const { voters } = configuration;
  if (!voters.every((id) => facts.isLive(id))) return null;
  const candidate = (id: MemberId) => facts.node(id)?.master_candidate === true;
  const drop = weakestVoter(
    facts,
    voters.filter((id) => id !== self && !candidate(id)),
  );
  const rest = voters.filter((id) => id !== (drop ?? self));
  const crowded = Math.max(largestDomain(facts, voters).votes, Math.floor(voters.length / 2));
  const ready = fitLearners(facts).filter(
    (id) =>
      candidate(id) &&
      facts.isStable(id, limits.replace_after_ms) &&
      largestDomain(facts, [...rest, id]).votes <= crowded,
  );
  const add = bestLearner(facts, ready, rest);
  if (add === undefined) return null;
  if (drop !== undefined)
    return change(
      facts,
      [add],
      [drop],
      `${facts.name(drop)} is not a master candidate: ${facts.name(add)} votes instead`,
    );
  const heir = bestHeir(facts);
  if (candidate(self) || heir === undefined) return null;
  return {
    type: 'hand-over',
    to: heir,
    reason: `${facts.name(self)} is the leader but not a master candidate: ${facts.name(heir)} takes over`,
  };
}

/**
 * Moves votes out of a failure domain that holds a majority of them, so that losing the domain no longer
 * stops the cluster. It does so only if no domain holds a majority in the end. It moves one vote per step,
 * and only while nothing else is wrong.
 */
function spread(facts: VoterFacts): VoterStep | null {
  const { self, configuration, limits } = facts.view;
  const { voters } = configuration;
  if (!voters.every((id) => facts.isLive(id))) return null;
  let spare = fitLearners(facts).filter((id) => facts.isStable(id, limits.replace_after_ms));
  let now = voters;
  let first: VoterStep | null = null;
  for (;;) {
    const crowded = largestDomain(facts, now);
    if (2 * crowded.votes <= now.length) return first;
    const inside = (id: MemberId) => facts.node(id)?.domains.includes(crowded.domain) === true;
    const drop = weakestVoter(
      facts,
      now.filter((id) => inside(id) && id !== self),
    );
    const rest = now.filter((id) => id !== drop);
    const better = spare.filter((id) => largestDomain(facts, [...rest, id]).votes < crowded.votes);
    const add = bestLearner(facts, better, rest);
    if (drop === undefined || add === undefined) return null;
    first ??= change(
      facts,
      [add],
      [drop],
      `${crowded.votes} of ${now.length} votes are in ${crowded.domain}: ${facts.name(add)} votes instead of ${facts.name(drop)}`,
    );
    now = [...rest, add];
    spare = spare.filter((id) => id !== add);
  }
}

/**
 * A witness (a node that runs no guests) exists only to vote. It hands the leadership, and with it the master
 * IP, to a regular host.
 */
function witnessLeads(facts: VoterFacts): VoterStep | null {
  const { self, configuration, leads_for_ms, limits } = facts.view;
  if (!facts.isWitness(self) || leads_for_ms < limits.stable_ms) return null;
  if (!configuration.voters.every((id) => facts.isLive(id))) return null;
  const heir = bestHeir(facts);
  if (heir === undefined || facts.isWitness(heir) || !facts.isStable(heir)) return null;
  // A successor that cannot serve the master IP would hand the leadership back.
  if (facts.view.master_ip?.able.has(heir) === false) return null;
  return {
    type: 'hand-over',
    to: heir,
    reason: `${facts.name(self)} is a witness: ${facts.name(heir)} leads instead`,
  };
}

/**
 * Promotes `ready` learners, up to the largest odd number of voters that the target and those learners allow.
 */
function grow(facts: VoterFacts, ready: (id: MemberId) => boolean): VoterStep | null {
  const { voters } = facts.view.configuration;
  let spare = fitLearners(facts).filter(ready);
  const possible = Math.min(facts.target, voters.length + spare.length);
  const wanted = possible % 2 === 1 ? possible : possible - 1;
  const add: MemberId[] = [];
  while (voters.length + add.length < wanted) {
    const best = bestLearner(facts, spare, [...voters, ...add]);
    if (best === undefined) break;
    add.push(best);
    spare = spare.filter((id) => id !== best);
  }
  if (add.length === 0) return null;
  return change(facts, add, [], `the cluster needs ${facts.target} voters: promoting ${names(facts, add)}`);
}

/**
 * Takes the vote from `drop` and gives it to a `ready` learner. If no learner can take it, a second voter is
 * demoted too, so that the number stays odd.
 */
function takeVote(
  facts: VoterFacts,
  drop: MemberId,
  why: string,
  ready: (id: MemberId) => boolean,
): VoterStep {
  const rest = facts.view.configuration.voters.filter((id) => id !== drop);
  if (rest.length % 2 === 1) return change(facts, [], [drop], why);
  if (rest.length < facts.target) {
    const learners = fitLearners(facts);
    const add = bestLearner(facts, learners.filter(ready), rest);
    if (add !== undefined) return change(facts, [add], [drop], `${why}: ${facts.name(add)} votes instead`);
    const coming = learners.filter((id) => facts.isLive(id));
    if (coming.length > 0) return none(`${why}; waiting for ${names(facts, coming)} to catch up`);
  }
  const other = weakestVoter(facts, rest);
  if (other === undefined) return none(`${why}; but no other node can vote`);
  return change(
    facts,
    [],
    [drop, other],
    `${why}; ${facts.name(other)} no longer votes either, to keep the number of voters odd`,
  );
}

function fitLearners(facts: VoterFacts): readonly MemberId[] {
  return facts.view.configuration.learners.filter((id) => facts.unfit(id) === '');
}

/** Describes the remaining problems with the voters, which no step can fix at present. */
function incomplete(facts: VoterFacts): string {
  const { voters } = facts.view.configuration;
  const missing = voters
    .filter((id) => facts.unfit(id) !== '')
    .map((id) => `${facts.name(id)} ${facts.unfit(id)}, and no other node is ready to vote instead`);
  const suspect = voters
    .filter((id) => facts.isSuspect(id))
    .map((id) => `${facts.name(id)} is unreachable, but not yet long enough to be replaced`);
  const few =
    voters.length < facts.target
      ? [`${voters.length} of ${facts.target} voters: no other node is ready`]
      : [];
  return [...missing, ...suspect, ...few].join('; ');
}
