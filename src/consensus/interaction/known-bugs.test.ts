/**
 * Regression tests of the Raft core for bugs that other implementations have had. Each item names a bug and
 * says what is checked here, or where else it is tested.
 *
 * - Single-server changes from two terms overlap (raft-dev, 2015): a change from an earlier term and a change
 *   from the current term never both commit.
 * - An uncommitted configuration survives, or the previous one is lost with the log: the member falls back to
 *   the configuration of its snapshot. See also ../core/leadership.test.ts, "an uncommitted change is rolled
 *   back …".
 * - A leader with unapplied changes campaigns with the wrong quorum: a configuration counts as soon as it is
 *   appended, for elections too.
 * - A pre-vote resets the vote: a member cannot vote twice in a term, even with a pre-vote in between.
 * - A pre-vote is taken as a sign of a live leader: a candidate that cannot win does not keep others from
 *   campaigning.
 * - The former leader's pre-vote is refused, so two live members of three never elect a leader: a leader that
 *   has stepped down is elected again by a member that still follows it.
 * - A reply does not say whether it answers a vote or a pre-vote: see ../core/election.test.ts, "a granted
 *   pre-vote is not counted as a vote".
 * - A refusal from a higher term is ignored: see ../core/election.test.ts, "a pre-candidate adopts the
 *   higher term …" and "a member that returns with a higher term …".
 * - A read index is served before an entry of the leader's term is committed: see ../core/leadership.test.ts,
 *   "a leader accepts no read before …".
 * - A pending read survives the loss of leadership and is confirmed in a later term: the read fails, even if
 *   the same member is elected again.
 * - Non-voters confirm a read: learners do not count, and a joint configuration needs both majorities.
 * - Lease reads are served without check-quorum: there is no test, because no read depends on time here.
 * - A lease stays valid across a leadership transfer: once the transfer's target (the "heir") is told to
 *   campaign, the leader reports no recent quorum. If the transfer is abandoned, this lasts until the target
 *   answers a later message or an entry that it lacks is committed.
 * - Partial connectivity causes an election loop: see ./partial-connectivity.test.ts and, for connections
 *   that close, ./replica-known-bugs.test.ts.
 * - A truncation races with a write in progress: see ./storage.test.ts, "entries that are replaced …".
 * - A single voter answers before its disk write is done: see ./elections.test.ts, "a single voter …".
 * - A paused process continues with outdated state, a new leader acts before it has applied earlier entries,
 *   or a leader cannot write: see ./replica-known-bugs.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configurationOf } from '../core/configuration.ts';
import { no_quorum_round } from '../core/core.ts';
import { TestCluster } from '../testing/cluster.ts';
import { campaign, recorded } from '../testing/scene.ts';
import type { MemberId, Message } from '../types.ts';

function led(voters: readonly MemberId[], learners: readonly MemberId[] = []): TestCluster {
  const cluster = new TestCluster(voters, { learners });
  cluster.elect(voters[0]!);
  cluster.ticks(2);
  return cluster;
}

/** Returns a filter for `cluster.cut` that lets only the messages within `group` arrive. */
function only(group: readonly MemberId[]): (m: Message) => boolean {
  return (m) => !group.includes(m.from) || !group.includes(m.to);
}

test('overlapping membership changes from two terms never both commit', () => {
  const cluster = led([1, 2, 3, 4]);
  cluster.add(5);
  // In term 1, leader 1 adds member 5, but the change reaches only member 5.
  cluster.cut = only([1, 5]);
  assert.equal(cluster.core(1).proposeChange([{ type: 'add-voter', id: 5 }]).ok, true);
  cluster.ticks(3);
  assert.deepEqual(cluster.status(5).configuration.voters, [1, 2, 3, 4, 5]);
  // In term 2, member 2 is elected by 3 and 4. It tries to remove member 1 before the first entry of its term
  // has reached any follower.
  cluster.cut = (m) => only([2, 3, 4])(m) || (m.type === 'append' && m.from === 2);
  cluster.core(3).leaderLost(1, 50);
  cluster.core(4).leaderLost(1, 50);
  cluster.core(2).leaderLost(1, 0);
  cluster.settle();
  assert.equal(cluster.status(2).role, 'leader');
  const early = cluster.core(2).proposeChange([{ type: 'remove', id: 1 }]);
  assert.match(early.ok ? 'accepted' : early.detail, /no entry of term 2 is committed yet/);
  // Once that entry is committed, the removal is accepted. {2, 3} is a majority of the new voters {2, 3, 4}.
  cluster.cut = only([2, 3, 4]);
  cluster.ticks(2);
  cluster.cut = only([2, 3]);
  assert.equal(cluster.core(2).proposeChange([{ type: 'remove', id: 1 }]).ok, true);
  const kept = cluster.propose(2, 'kept');
  cluster.settle();
  assert.ok(cluster.status(2).commit >= kept);
  // {1, 4, 5} is a majority in member 1's configuration of five voters, but member 4 has a newer log and
  // refuses its vote.
  cluster.cut = only([1, 4, 5]);
  cluster.ticks(100);
  assert.ok([1, 4, 5].every((id) => cluster.status(id).role !== 'leader'));
  cluster.cut = () => false;
  cluster.ticksUntil(() => cluster.commands(4).includes('kept'), 'what was committed is still there');
  assert.deepEqual(cluster.status(4).configuration.voters, [2, 3, 4]);
});

test('an uncommitted configuration is rolled back to that of the snapshot', () => {
  const cluster = led([1, 2, 3, 4]);
  assert.equal(cluster.core(1).proposeChange([{ type: 'remove', id: 4 }]).ok, true);
  cluster.propose(1, 'a');
  cluster.ticks(3);
  cluster.compact(1, 0);
  cluster.cut = (m) => m.from === 1 || m.to === 1;
  assert.equal(cluster.core(1).proposeChange([{ type: 'add-voter', id: 5 }]).ok, true);
  cluster.settle();
  cluster.crash(1);
  cluster.restart(1);
  // Member 1's log holds only the change. The previous configuration is known only from the snapshot.
  assert.deepEqual(
    cluster.member(1).disk.map((entry) => entry.kind),
    ['config'],
  );
  assert.deepEqual(cluster.status(1).configuration.voters, [1, 2, 3, 5]);
  cluster.ticksUntil(() => cluster.leader() > 1, 'another leads');
  cluster.cut = () => false;
  const next = cluster.leader();
  cluster.ticksUntil(() => cluster.status(1).applied === cluster.status(next).last_index, '1 has its log');
  assert.deepEqual(cluster.status(1).configuration, configurationOf([1, 2, 3]));
});

test('a configuration takes effect when it is appended, also for elections', () => {
  const cluster = led([1, 2, 3]);
  for (const id of [4, 5]) cluster.add(id);
  cluster.cut = (m) => m.type === 'append-reply';
  const changes = [4, 5].map((id) => ({ type: 'add-voter', id }) as const);
  assert.equal(cluster.core(1).proposeChange(changes).ok, true);
  cluster.settle();
  assert.deepEqual(cluster.status(2).configuration.voters, [1, 2, 3, 4, 5]);
  // The change is not committed. Members 2 and 3 are a majority of the old voters, but not of the new ones.
  cluster.crash(1);
  cluster.cut = only([2, 3]);
  cluster.ticks(100);
  assert.equal(cluster.leader(), 0);
  assert.deepEqual([cluster.status(2).term, cluster.status(3).term], [1, 1]);
  cluster.cut = only([2, 3, 4]);
  cluster.ticksUntil(() => cluster.leader() !== 0, 'a majority of both');
});

test('a pre-vote does not let a member vote twice in a term', () => {
  const cluster = led([1, 2, 3]);
  const { term } = cluster.status(3);
  const log = { last_index: 9, last_term: term, transfer: false };
  const ask = (from: MemberId, of: number, pre: boolean): string[] => {
    const said = recorded(cluster, (m) => m.from === 3);
    cluster.core(3).step({ type: 'vote', from, to: 3, term: of, pre, ...log });
    cluster.pump(3);
    return said;
  };
  cluster.core(3).leaderLost(1, 50);
  assert.deepEqual(ask(2, 5, false), ['3>2 t5 vote yes']);
  assert.deepEqual(ask(1, 6, true), ['3>1 t6 pre-vote yes']);
  assert.deepEqual(ask(1, 5, false), ['3>1 t5 vote no']);
  assert.equal(cluster.member(3).hard_state.vote, 2);
});

test('pre-votes of a member that cannot win do not keep others from campaigning', () => {
  // This value of `random` makes every election timeout 19 ticks long.
  const cluster = new TestCluster([1, 2, 3], { options: { random: () => 0.9 } });
  cluster.elect(1);
  cluster.ticks(2);
  cluster.cut = (m) => m.to === 2;
  cluster.propose(1, 'a');
  cluster.settle();
  cluster.crash(1);
  // Member 2 has an outdated log, and requests a pre-vote at every tick.
  cluster.cut = () => false;
  let ticks = 0;
  while (cluster.status(3).role === 'follower') {
    assert.ok(++ticks <= 20, 'two election timeouts');
    const log = { last_index: 1, last_term: 1, transfer: false };
    cluster.core(3).step({ type: 'vote', from: 2, to: 3, term: 2, pre: true, ...log });
    cluster.tick(3);
    cluster.pump(3);
  }
  cluster.core(2).leaderLost(1, 100);
  cluster.settle();
  assert.deepEqual([cluster.leader(), cluster.status(3).term], [3, 2]);
});

test('a leader that has stepped down is elected again by a member that still follows it', () => {
  const cluster = led([1, 2, 3]);
  cluster.crash(3);
  // Member 2 still receives messages from the leader, but the leader receives none.
  cluster.cut = (m) => m.to === 1;
  while (cluster.status(1).role === 'leader') cluster.ticks(1);
  assert.equal(cluster.status(2).leader, 1);
  cluster.cut = () => false;
  campaign(cluster, 1);
  cluster.settle();
  assert.deepEqual([cluster.leader(), cluster.status(2).leader], [1, 1]);
});

test('a pending read fails when the leadership is lost, even if the same member is elected again', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut = (m) => m.type === 'heartbeat-reply';
  assert.equal(cluster.core(1).requestRead(7), true);
  const answers: Message[] = [];
  cluster.onSend = (m) => {
    if (m.type === 'heartbeat-reply') answers.push(m);
  };
  cluster.settle();
  assert.equal(answers.length, 2);
  // The answers are delayed. Meanwhile another member becomes leader, commits an entry, and transfers the
  // leadership back.
  cluster.core(1).stepDown();
  cluster.settle();
  const next = cluster.leader();
  assert.notEqual(next, 1);
  cluster.cut = () => false;
  cluster.propose(next, 'newer than the read');
  cluster.ticks(2);
  assert.equal(cluster.core(next).transfer(1).ok, true);
  cluster.settle();
  assert.equal(cluster.leader(), 1);
  for (const m of answers) cluster.core(1).step(m);
  cluster.ticks(4);
  assert.deepEqual([cluster.member(1).reads, cluster.member(1).reads_failed], [[], [7]]);
});

test('learners do not count towards confirming a read', () => {
  const cluster = led([1, 2, 3], [4, 5]);
  cluster.cut = (m) => m.type === 'heartbeat-reply' && m.from < 4;
  assert.equal(cluster.core(1).requestRead(1), true);
  cluster.ticks(4);
  assert.deepEqual(cluster.member(1).reads, []);
  cluster.cut = (m) => m.type === 'heartbeat-reply' && m.from === 3;
  cluster.ticks(2);
  assert.equal(cluster.member(1).reads.length, 1);
});

test('in a joint configuration both halves must confirm a read', () => {
  for (const silent of [
    [2, 3],
    [4, 5],
  ]) {
    const cluster = led([1, 2, 3]);
    for (const id of [4, 5]) cluster.add(id);
    cluster.cut = (m) => m.type === 'append-reply';
    const changes = [
      { type: 'remove', id: 2 },
      { type: 'remove', id: 3 },
      { type: 'add-voter', id: 4 },
      { type: 'add-voter', id: 5 },
    ] as const;
    assert.equal(cluster.core(1).proposeChange(changes).ok, true);
    cluster.settle();
    cluster.cut = (m) =>
      m.type === 'append-reply' || (m.type === 'heartbeat-reply' && silent.includes(m.from));
    assert.equal(cluster.core(1).requestRead(1), true);
    cluster.ticks(4);
    assert.deepEqual(cluster.member(1).reads, [], `${silent.join(' and ')} have not answered`);
    cluster.cut = (m) => m.type === 'append-reply';
    cluster.ticks(2);
    assert.equal(cluster.member(1).reads.length, 1);
  }
});

test('a leader reports no recent quorum once it has told the transfer target to campaign', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut = (m) => m.to === 3;
  cluster.propose(1, 'a');
  cluster.settle();
  assert.equal(cluster.core(1).transfer(3).ok, true);
  cluster.ticks(4);
  assert.ok(cluster.core(1).quorumAgeTicks() <= 2, 'the heir is behind: it is not told yet');
  cluster.cut = () => false;
  cluster.ticks(12);
  cluster.elect(1);
  cluster.ticks(4);
  cluster.cut = (m) => m.to === 3;
  assert.equal(cluster.core(1).transfer(3).ok, true);
  assert.equal(cluster.core(1).quorumAgeTicks(), no_quorum_round, 'at once');
  cluster.ticks(4);
  assert.equal(cluster.core(1).quorumAgeTicks(), no_quorum_round, 'although rounds go on');
});

/**
 * Leader 1 tries to transfer the leadership to member 3, which hangs for longer than an election timeout. The
 * messages to member 3 are collected in `late`, in order.
 */
function givenUp(lost: (m: Message) => boolean): { cluster: TestCluster; late: readonly Message[] } {
  const cluster = led([1, 2, 3]);
  const late: Message[] = [];
  cluster.cut = (m) => {
    if (m.to === 3) late.push(m);
    return m.to === 3 || lost(m);
  };
  assert.equal(cluster.core(1).transfer(3).ok, true);
  for (let tick = 0; tick < 14; tick++) {
    for (const id of [1, 2]) cluster.tick(id);
    cluster.settle();
  }
  return { cluster, late };
}

test('after an abandoned transfer, the leader reports no recent quorum while the target can win', () => {
  // All later appends are dropped. Otherwise member 3 would have an outdated log and lose the election.
  const { cluster, late } = givenUp((m) => m.type === 'append');
  assert.equal(cluster.core(1).quorumAgeTicks(), no_quorum_round, '2 answers every round');
  cluster.cut = (m) => m.to === 1 || m.type === 'append';
  for (const m of late) {
    cluster.core(3).step(m);
    cluster.settle();
  }
  assert.deepEqual([cluster.status(1).role, cluster.status(3).role], ['leader', 'leader']);
  assert.equal(cluster.core(1).quorumAgeTicks(), no_quorum_round, 'member 3 leads');
});

test('after an abandoned transfer, the quorum is recent again once the target answers a later round', () => {
  const { cluster } = givenUp((m) => m.type === 'append');
  cluster.cut = (m) => m.type === 'append';
  assert.equal(cluster.core(1).quorumAgeTicks(), no_quorum_round);
  cluster.ticks(2);
  assert.ok(cluster.core(1).quorumAgeTicks() <= 2, 'it stayed in this term');
});

test('after an abandoned transfer, the quorum is recent once an entry commits without the target', () => {
  const { cluster, late } = givenUp(() => false);
  assert.ok(cluster.core(1).quorumAgeTicks() <= 2, 'although 3 has answered nothing');
  // That is safe: when member 3 resumes and campaigns, member 2 refuses its vote.
  cluster.cut = (m) => m.to === 1;
  const said = recorded(cluster, (m) => m.from === 2 && m.to === 3);
  for (const m of late.filter((of) => of.type === 'timeout-now')) cluster.core(3).step(m);
  cluster.settle();
  assert.deepEqual([said, cluster.status(3).role], [['2>3 t2 vote no'], 'candidate']);
});

test('a second leadership transfer does not make the leader forget the target of the first', () => {
  const cluster = led([1, 2, 3, 4, 5]);
  const appended = (m: Message): boolean => m.type === 'append' && m.to > 3;
  cluster.cut = (m) => m.to === 3 || m.type === 'timeout-now' || appended(m);
  for (const heir of [3, 2]) {
    assert.equal(cluster.core(1).transfer(heir).ok, true);
    cluster.settle();
  }
  for (let tick = 0; tick < 14; tick++) {
    for (const id of [1, 2, 4, 5]) cluster.tick(id);
    cluster.settle();
  }
  assert.equal(cluster.core(1).quorumAgeTicks(), no_quorum_round, '2 has answered later rounds, 3 none');
  cluster.cut = (m) => m.to === 3;
  for (let tick = 0; tick < 2; tick++) {
    for (const id of [1, 2, 4, 5]) cluster.tick(id);
    cluster.settle();
  }
  assert.ok(cluster.core(1).quorumAgeTicks() <= 2, 'entries that 3 lacks are committed');
});
