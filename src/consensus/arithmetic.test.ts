/**
 * Compares the calculation of quorums and membership changes with independent implementations, on 10,000
 * seeded cases each. Those implementations follow the definitions in Ongaro's Raft thesis (sections 3.6, 4.1
 * and 4.3) and share no code with the source.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  configurationOf,
  enterJoint,
  isVoter,
  leaveJoint,
  majorityReached,
  majorityVote,
  planChange,
  quorumReached,
  quorumVote,
  simpleChange,
} from './arithmetic.ts';
import type { Configuration, MemberChange, MemberId } from './types.ts';

const run = { numRuns: 10_000, seed: 20_140 };
const id = fc.integer({ min: 1, max: 9 });
const half = fc.uniqueArray(id, { maxLength: 7 });
/**
 * Log indexes, both small and large. In the arrays below, undefined stands for a member that has not
 * answered.
 */
const number = fc.oneof(fc.integer({ min: 0, max: 9 }), fc.integer({ min: 0, max: 2 ** 50 }));
const reached = fc.array(fc.option(number, { nil: undefined }), { minLength: 10, maxLength: 10 });
const answers = fc.array(fc.option(fc.boolean(), { nil: undefined }), { minLength: 10, maxLength: 10 });

/** Returns the largest index that a majority has reached, by counting the voters for each possible index. */
function byCounting(voters: readonly MemberId[], of: readonly (number | undefined)[]): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  const candidates = [0, ...voters.map((voter) => of[voter] ?? 0)];
  const agreed = candidates.filter((candidate) => {
    const have = voters.filter((voter) => (of[voter] ?? 0) >= candidate).length;
    return have > voters.length - have;
  });
  return Math.max(0, ...agreed);
}

/** Returns the result of a vote by trying every way in which the missing voters could still answer. */
function byCases(voters: readonly MemberId[], of: readonly (boolean | undefined)[]): string {
  const open = voters.filter((voter) => of[voter] === undefined);
  const outcomes = new Set<boolean>();
  for (let answer = 0; answer < 2 ** open.length; answer++) {
    const granted = voters.filter((voter) => {
      return of[voter] ?? ((answer >> open.indexOf(voter)) & 1) === 1;
    });
    outcomes.add(voters.length === 0 || granted.length > voters.length - granted.length);
  }
  if (outcomes.size === 2) return 'pending';
  return outcomes.has(true) ? 'won' : 'lost';
}

test('`majorityReached` gives the same index as counting the voters', async () => {
  await fc.assert(
    fc.property(half, reached, (voters, of) => {
      assert.equal(
        majorityReached(voters, (voter) => of[voter]),
        byCounting(voters, of),
      );
    }),
    run,
  );
});

test('a joint quorum has reached the lower of the indexes that its two halves have reached', async () => {
  await fc.assert(
    fc.property(half, half, reached, (a, b, of) => {
      const joint = (voters: MemberId[], voters_outgoing: MemberId[]): number =>
        quorumReached({ voters, voters_outgoing }, (voter) => of[voter]);
      assert.equal(joint(a, b), Math.min(byCounting(a, of), byCounting(b, of)));
      assert.equal(joint(a, b), joint(b, a));
      assert.equal(joint(a, a), byCounting(a, of));
      assert.equal(joint(a, []), byCounting(a, of));
      assert.equal(joint([], a), byCounting(a, of));
    }),
    run,
  );
});

test('the quorum index does not change when lower indexes fall or higher ones rise', async () => {
  await fc.assert(
    fc.property(half, half, reached, number, (voters, voters_outgoing, of, other) => {
      const halves = { voters, voters_outgoing };
      const before = quorumReached(halves, (voter) => of[voter]);
      const lowered = of.map((at = 0) => (at < before ? Math.min(at, other) : at));
      assert.equal(
        quorumReached(halves, (voter) => lowered[voter]),
        before,
      );
      const forgotten = of.map((at) => ((at ?? 0) < before ? undefined : at));
      assert.equal(
        quorumReached(halves, (voter) => forgotten[voter]),
        before,
      );
      const raised = of.map((at = 0) => (at > before ? at + other : at));
      assert.equal(
        quorumReached(halves, (voter) => raised[voter]),
        before,
      );
    }),
    run,
  );
});

test('a simple or joint vote is decided exactly when no further answer can change it', async () => {
  await fc.assert(
    fc.property(half, half, answers, (a, b, of) => {
      const vote = (voter: MemberId): boolean | undefined => of[voter];
      const joint = (voters: MemberId[], voters_outgoing: MemberId[]): string =>
        quorumVote({ voters, voters_outgoing }, vote);
      assert.equal(majorityVote(a, vote), byCases(a, of));
      const parts = [byCases(a, of), byCases(b, of)];
      const expected = parts.includes('lost') ? 'lost' : parts.includes('pending') ? 'pending' : 'won';
      assert.equal(joint(a, b), expected);
      assert.equal(joint(b, a), expected);
      assert.equal(joint(a, a), byCases(a, of));
      assert.equal(joint(a, []), byCases(a, of));
      assert.equal(joint([], a), byCases(a, of));
    }),
    run,
  );
});

test('a late answer does not change a vote that is already decided', async () => {
  await fc.assert(
    fc.property(half, half, answers, answers, (voters, voters_outgoing, of, late) => {
      const halves = { voters, voters_outgoing };
      const before = quorumVote(halves, (voter) => of[voter]);
      const after = quorumVote(halves, (voter) => of[voter] ?? late[voter]);
      if (before !== 'pending') assert.equal(after, before);
    }),
    run,
  );
});

const change = fc.record({
  type: fc.constantFrom('add-voter', 'add-learner', 'remove'),
  id: fc.integer({ min: 1, max: 6 }),
}) satisfies fc.Arbitrary<MemberChange>;
const start = fc
  .record({
    voters: fc.uniqueArray(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 5 }),
    learners: fc.uniqueArray(fc.integer({ min: 1, max: 6 }), { maxLength: 3 }),
  })
  .map(({ voters, learners }) => {
    return configurationOf(
      voters,
      learners.filter((learner) => !voters.includes(learner)),
    );
  });

/**
 * Returns the configuration in which each member has the role given by the last change that names it. Other
 * members keep their roles.
 */
function byLastWord(from: Configuration, changes: readonly MemberChange[]): Configuration {
  const roles = new Map<MemberId, string>();
  for (const voter of from.voters) roles.set(voter, 'add-voter');
  for (const learner of from.learners) roles.set(learner, 'add-learner');
  for (const { type, id: member } of changes) roles.set(member, type);
  const all = (role: string): MemberId[] =>
    [...roles].filter(([, is]) => is === role).map(([member]) => member);
  return configurationOf(all('add-voter'), all('add-learner'));
}

test('a joint change and a series of single changes give the same configuration', async () => {
  let compared = 0;
  await fc.assert(
    fc.property(start, fc.array(change, { maxLength: 5 }), (from, changes) => {
      const goal = byLastWord(from, changes);
      const entered = enterJoint(from, changes, true);
      if (goal.voters.length === 0) {
        assert.deepEqual(entered, { ok: false, error: 'removed all voters' });
        return;
      }
      assert.ok(entered.ok);
      assert.deepEqual(entered.configuration.voters_outgoing, from.voters);
      const left = leaveJoint(entered.configuration);
      assert.ok(left.ok);
      assert.deepEqual(left.configuration, goal);
      // Change one member at a time. Voters are added first, so that there is always at least one voter.
      const last = [...new Map(changes.map((one) => [one.id, one])).values()];
      const coming = last.filter(({ type }) => type === 'add-voter');
      const going = last.filter(({ type }) => type !== 'add-voter');
      let at = from;
      for (const one of [...coming, ...going]) {
        const step = simpleChange(at, [one]);
        assert.ok(step.ok);
        at = step.configuration;
      }
      assert.deepEqual(at, goal);
      compared++;
    }),
    run,
  );
  assert.ok(compared > 5_000, `${compared} of 10,000 cases could be compared`);
});

test('a planned change gives the requested members, and is joint only if several voters change', async () => {
  await fc.assert(
    fc.property(start, fc.array(change, { maxLength: 5 }), (from, changes) => {
      const goal = byLastWord(from, changes);
      const plan = planChange(from, changes);
      assert.equal(plan.ok, goal.voters.length > 0);
      if (!plan.ok) return;
      const moved = [1, 2, 3, 4, 5, 6].filter((member) => isVoter(from, member) !== isVoter(goal, member));
      assert.equal(plan.configuration.voters_outgoing.length > 0, moved.length > 1);
      if (moved.length <= 1) {
        assert.deepEqual(plan.configuration, goal);
        return;
      }
      const left = leaveJoint(plan.configuration);
      assert.deepEqual(left.ok && left.configuration, goal);
    }),
    run,
  );
});
