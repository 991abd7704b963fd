/**
 * Tests Raft when only some pairs of members can communicate. At Cloudflare in 2020, a partly failed switch
 * caused one election after another. With pre-vote and check-quorum, a leader stays as long as it can
 * exchange messages with a majority.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster } from '../testing/cluster.ts';
import { between } from '../testing/scene.ts';
import type { Message } from '../types.ts';

test('the leader stays when the link between any two of three members is cut', () => {
  for (const leader of [1, 2, 3]) {
    const cluster = new TestCluster([1, 2, 3]);
    cluster.elect(leader);
    cluster.ticks(2);
    const { term } = cluster.status(leader);
    cluster.cut = (m) => between(m, 1, 2);
    cluster.ticks(500);
    assert.deepEqual([cluster.leader(), cluster.status(3).term], [leader, term], `${leader} leads`);
    assert.ok(cluster.propose(leader, 'a') > 0);
    cluster.settle();
    assert.deepEqual(cluster.commands(leader), ['a']);
  }
});

test('five members that each reach only two others elect a stable leader', () => {
  const cluster = new TestCluster([1, 2, 3, 4, 5]);
  cluster.cut = (m) => [1, 4].includes(Math.abs(m.from - m.to));
  // Each member reaches two others, so together with itself it has a bare majority.
  cluster.ticksUntil(() => cluster.leader() !== 0, 'a leader');
  const leader = cluster.leader();
  cluster.ticks(20);
  const { term } = cluster.status(leader);
  cluster.ticks(500);
  assert.deepEqual([cluster.leader(), cluster.status(leader).term], [leader, term]);
});

test('members that reach only the leader do not raise their terms when it crashes', () => {
  const cluster = new TestCluster([1, 2, 3, 4, 5]);
  cluster.elect(1);
  cluster.ticks(2);
  cluster.cut = (m) => m.from !== 1 && m.to !== 1;
  cluster.ticks(100);
  assert.equal(cluster.leader(), 1);
  cluster.crash(1);
  cluster.ticks(500);
  assert.deepEqual(
    [2, 3, 4, 5].map((id) => cluster.status(id).term),
    [1, 1, 1, 1],
  );
  cluster.restart(1);
  cluster.ticksUntil(() => cluster.leader() !== 0, 'the middle is back');
});

test('a leader that cannot receive, or cannot send, steps down and gets a stable successor', () => {
  for (const deaf of [true, false]) {
    const cluster = new TestCluster([1, 2, 3]);
    cluster.elect(1);
    cluster.ticks(2);
    // The leader either receives no messages (`deaf`) or cannot send any.
    cluster.cut = (m) => (deaf ? m.to === 1 : m.from === 1);
    cluster.ticksUntil(() => cluster.status(1).role !== 'leader', 'it goes', deaf ? 10 : 30);
    cluster.ticksUntil(() => cluster.leader() > 1, 'another leads', 30);
    const leader = cluster.leader();
    const { term } = cluster.status(leader);
    cluster.ticks(300);
    assert.deepEqual([cluster.leader(), cluster.status(leader).term], [leader, term], 'it disturbs nobody');
  }
});

test('a member that has lost only its link to the leader gets committed entries from the others', () => {
  // The affected member is a voter (3) or a learner (4). Its link to the leader is cut in both directions or,
  // with `mute`, only from the leader.
  for (const away of [3, 4]) {
    for (const mute of [true, false]) {
      const cluster = new TestCluster([1, 2, 3], { learners: [4] });
      cluster.elect(1);
      cluster.ticks(2);
      const { term } = cluster.status(1);
      cluster.cut = (m) => (mute ? m.from === 1 && m.to === away : between(m, 1, away));
      for (let n = 0; n < 40; n++) {
        assert.ok(cluster.propose(1, `${n}`) > 0);
        cluster.ticks(5);
      }
      const { commit } = cluster.status(1);
      cluster.ticksUntil(() => cluster.status(away).applied >= commit, `member ${away} has applied all`, 100);
      assert.deepEqual([cluster.leader(), cluster.status(1).term], [1, term]);
      cluster.cut = () => false;
      cluster.ticksUntil(() => cluster.status(away).leader === 1, 'it follows again', 100);
    }
  }
});

test('late heartbeats of a leader that has stepped down do not delay the election', () => {
  const cluster = new TestCluster([1, 2, 3, 4, 5]);
  cluster.elect(1);
  cluster.ticks(2);
  cluster.crash(5);
  const late: Message[] = [];
  // Like a blocked TCP connection, the link delivers the held heartbeats when it recovers.
  cluster.cut = (m) => {
    const blocked = m.from === 1 && m.to > 2;
    if (blocked && m.type === 'heartbeat') late.push(m);
    return blocked;
  };
  cluster.ticksUntil(() => cluster.status(1).role !== 'leader', 'it gives up', 30);
  cluster.cut = () => false;
  for (const m of late) cluster.core(m.to).step(m);
  const believers = () => [3, 4].filter((id) => cluster.status(id).leader === 1);
  assert.deepEqual(believers(), [3, 4]);
  cluster.settle();
  assert.deepEqual(believers(), []);
  cluster.ticksUntil(() => cluster.leader() !== 0, 'a leader', 20);
});
