/**
 * Tests event-driven failure detection: the exact messages and the number of ticks after the connections to
 * the leader close. It also covers the interaction tests of etcd's Raft library about forgetting a leader.
 * Each item names etcd's script and says what is checked here.
 *
 * - forget_leader: a follower that has forgotten the leader follows it again at its next message. The leader,
 *   a candidate and the follower of another leader ignore the call to forget.
 * - forget_leader_prevote_checkquorum: one closed connection does not disturb the cluster, but a majority
 *   that has forgotten the leader elects a new one at once.
 * - forget_leader_read_only_lease_based: reads never depend on a lease here, so forgetting is never refused.
 *   The last test shows what the age of the quorum still means in that case.
 *
 * The timing tests use a `Site`, which is a network in which each message takes a fixed number of ticks.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_timing } from '../api.ts';
import { campaignDelay } from '../core/campaign-delay.ts';
import { configurationOf } from '../core/configuration.ts';
import { TestCluster } from '../testing/cluster.ts';
import { between, noHeartbeat, recorded, Site } from '../testing/scene.ts';
import type { MemberId, Message } from '../types.ts';

const { election_ticks, heartbeat_ticks } = default_timing;

function led(voters: readonly MemberId[], seed = 1): TestCluster {
  const cluster = new TestCluster(voters, { seed, options: { election_ticks, heartbeat_ticks } });
  cluster.elect(voters[0]!);
  cluster.ticks(heartbeat_ticks);
  return cluster;
}

/** What the replica does when the transport says that the connection to `leader` closed. */
function closed(cluster: TestCluster, id: MemberId, leader: MemberId): void {
  const { configuration } = cluster.status(id);
  cluster.core(id).leaderLost(leader, campaignDelay(configuration, id, leader));
}

test('a closed connection starts a pre-vote at once, which fails while the others reach the leader', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut = (m) => between(m, 1, 2);
  const said = recorded(cluster, noHeartbeat);
  closed(cluster, 2, 1);
  assert.equal(cluster.status(2).role, 'pre-candidate', 'inside the call: no tick has passed');
  cluster.settle();
  assert.deepEqual(said, ['2>1 t2 pre-vote? log 1/1', '2>3 t2 pre-vote? log 1/1', '3>2 t1 pre-vote no']);
  // While the link stays down, member 2 repeats its pre-vote with a back-off, and no term is raised.
  cluster.ticks(20 * election_ticks);
  const asked = said.filter((of) => of.startsWith('2>3')).length;
  assert.ok(asked >= 20 && asked <= 40 + 6, `${asked} pre-votes in 20 election timeouts`);
  assert.deepEqual(
    [1, 2, 3].map((id) => cluster.status(id).term),
    [1, 1, 1],
  );
  assert.deepEqual([cluster.leader(), cluster.status(3).leader], [1, 1]);
  // The link is back.
  cluster.cut = () => false;
  cluster.ticks(heartbeat_ticks);
  assert.deepEqual([cluster.status(2).role, cluster.status(2).leader], ['follower', 1]);
});

test('a follower that forgot the leader follows it again at its next heartbeat', () => {
  const cluster = led([1, 2, 3]);
  const said = recorded(cluster, noHeartbeat);
  cluster.core(3).leaderLost(1, 2 * heartbeat_ticks);
  assert.deepEqual([cluster.status(3).leader, cluster.status(3).role], [0, 'follower']);
  cluster.ticks(heartbeat_ticks);
  assert.equal(cluster.status(3).leader, 1);
  cluster.ticks(10 * heartbeat_ticks);
  assert.deepEqual(said, [], 'its campaign was called off');
});

test('`leaderLost` has no effect on the leader, a candidate, or the follower of another leader', () => {
  const cluster = led([1, 2, 3]);
  cluster.core(1).leaderLost(1, 0);
  assert.deepEqual([cluster.status(1).role, cluster.status(1).leader], ['leader', 1]);
  cluster.core(2).leaderLost(3, 0);
  assert.deepEqual([cluster.status(2).role, cluster.status(2).leader], ['follower', 1]);
  closed(cluster, 2, 1);
  cluster.pump(2);
  const said = recorded(cluster);
  closed(cluster, 2, 1);
  cluster.pump(2);
  assert.deepEqual(said, [], 'it knows no leader that it could lose once more');
});

test('a learner that lost its connection asks for no votes', () => {
  const cluster = new TestCluster([1, 2], { learners: [3] });
  cluster.elect(1);
  cluster.ticks(2);
  const said = recorded(cluster, noHeartbeat);
  closed(cluster, 3, 1);
  cluster.settle();
  assert.deepEqual([cluster.status(3).leader, said], [0, []]);
  cluster.ticks(2);
  assert.equal(cluster.status(3).leader, 1);
});

test('a majority that has lost the leader elects a new one at once, and the old leader follows later', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut = (m) => m.to === 1;
  const said = recorded(cluster, (m) => m.from !== 1);
  for (const id of [2, 3]) closed(cluster, id, 1);
  cluster.settle();
  assert.deepEqual(said.slice(0, 6), [
    '2>1 t2 pre-vote? log 1/1',
    '2>3 t2 pre-vote? log 1/1',
    '3>2 t2 pre-vote yes',
    '2>1 t2 vote? log 1/1',
    '2>3 t2 vote? log 1/1',
    '3>2 t2 vote yes',
  ]);
  assert.equal(cluster.status(2).role, 'leader', 'without a tick');
  assert.equal(cluster.status(1).role, 'leader', 'it has heard of nothing');
  cluster.cut = () => false;
  cluster.ticks(heartbeat_ticks);
  assert.deepEqual([cluster.status(1).role, cluster.status(1).leader], ['follower', 2]);
});

test('voters campaign in the order of their member IDs, two ticks apart', () => {
  const five = configurationOf([1, 2, 3, 4, 5]);
  const delays = (leader: MemberId): number[] =>
    five.voters.filter((id) => id !== leader).map((id) => campaignDelay(five, id, leader));
  assert.deepEqual(
    [delays(1), delays(3), delays(5)],
    [
      [0, 2, 4, 6],
      [0, 2, 4, 6],
      [0, 2, 4, 6],
    ],
  );
  const joint = { ...configurationOf([1, 2]), voters_outgoing: [2, 3] };
  assert.deepEqual(
    [campaignDelay(joint, 1, 2), campaignDelay(joint, 3, 2)],
    [0, 2],
    'both halves, nobody twice',
  );
});

/**
 * Returns the number of ticks until a new leader is elected, if the leader dies and all others notice at
 * once. Each message takes `hop_ticks`.
 */
function ticksToLeader(
  voters: readonly MemberId[],
  seed: number,
  hop_ticks: number,
  staggered: boolean,
  cut: (m: Message) => boolean = () => false,
): number {
  const cluster = led(voters, seed);
  cluster.cut = cut;
  const dead = voters[0]!;
  cluster.crash(dead);
  cluster.lose(0);
  for (const id of voters.slice(1)) {
    if (staggered) closed(cluster, id, dead);
    else cluster.core(id).leaderLost(dead, 0);
  }
  const site = new Site(cluster, hop_ticks);
  for (site.arrive(); cluster.leader() === 0; site.arrive()) {
    if (site.now > 100 * election_ticks) return Number.POSITIVE_INFINITY;
    site.tick();
  }
  return site.now;
}

const seeds = 60;
const sizes = [
  [1, 2, 3],
  [1, 2, 3, 4],
  [1, 2, 3, 4, 5],
  [1, 2, 3, 4, 5, 6, 7],
];

/** Returns the durations of the election for all seeds, in ascending order. */
function durations(voters: readonly MemberId[], hop_ticks: number, staggered: boolean): number[] {
  const ticks: number[] = [];
  for (let seed = 1; seed <= seeds; seed++) ticks.push(ticksToLeader(voters, seed, hop_ticks, staggered));
  return ticks.sort((a, b) => a - b);
}

test('if messages are faster than the stagger, a dead leader is replaced after four message delays', () => {
  for (const [hop_ticks, expected] of [
    [0, 0],
    [1, 4],
  ] as const) {
    for (const voters of sizes) {
      assert.deepEqual(
        new Set(durations(voters, hop_ticks, true)),
        new Set([expected]),
        `${voters.length} voters`,
      );
    }
  }
});

test('if messages are slower than the stagger, a leader is elected within two election timeouts', () => {
  for (const [hop_ticks, usual, at_most] of [
    [2, 1, 1],
    [4, 1.5, 2],
  ] as const) {
    for (const voters of sizes) {
      const ticks = durations(voters, hop_ticks, true);
      const what = `${voters.length} voters, ${hop_ticks} ticks a message: ${ticks.join(' ')}`;
      assert.ok(ticks[Math.floor(0.9 * seeds)]! <= usual * election_ticks, what);
      assert.ok(ticks.at(-1)! <= at_most * election_ticks, what);
    }
  }
});

test('if messages are slower than the stagger, three voters split at most half their elections', () => {
  for (const hop_ticks of [2, 3]) {
    const ticks = durations([1, 2, 3], hop_ticks, true);
    // An election without a split takes four messages: a pre-vote, a vote, and the replies to both.
    const at_once = ticks.filter((of) => of === 4 * hop_ticks).length;
    assert.ok(at_once >= seeds / 2, `${hop_ticks} ticks a message: ${ticks.join(' ')}`);
  }
});

test('yielding to a candidate that reaches no majority delays an election by at most two timeouts', () => {
  for (const hop_ticks of [0, 1, 2, 4]) {
    for (let seed = 1; seed <= seeds; seed++) {
      const unreached = ({ from, to }: Message): boolean => [from, to].includes(2) && ![from, to].includes(3);
      const ticks = ticksToLeader([1, 2, 3, 4, 5], seed, hop_ticks, true, unreached);
      assert.ok(ticks <= 2 * election_ticks, `${hop_ticks} ticks a message, seed ${seed}: ${ticks} ticks`);
    }
  }
});

test('without the stagger, a leader is still elected within two election timeouts', () => {
  for (const hop_ticks of [0, 1]) {
    for (const voters of sizes) {
      const ticks = durations(voters, hop_ticks, false);
      assert.ok(ticks.at(-1)! <= 2 * election_ticks, `${voters.length} voters: ${ticks.join(' ')}`);
    }
  }
});

test('voters with outdated logs that campaign first do not keep an up-to-date voter from winning', () => {
  const cluster = led([1, 2, 3, 4, 5]);
  cluster.cut = (m) => m.to === 2 || m.to === 3;
  cluster.propose(1, 'a');
  cluster.settle();
  cluster.crash(1);
  cluster.cut = () => false;
  cluster.lose(0);
  for (const id of [2, 3, 4, 5]) closed(cluster, id, 1);
  cluster.ticksUntil(() => cluster.leader() !== 0, 'a leader', 6);
  assert.equal(cluster.leader(), 4);
  assert.equal(cluster.status(4).term, 2, 'the refused pre-votes raised no term');
});

/**
 * This differs from other implementations on purpose. They serve reads under a lease, which assumes that no
 * other leader is elected within an election timeout of the last quorum. Here, followers elect a new leader
 * within ticks when their connections close, which is worth more than such a lease. Therefore no read, grant
 * or commit may depend on the age of the quorum.
 */
test('a replaced leader can neither commit nor confirm a read, even if its quorum is recent', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut = (m) => m.from === 1 || m.to === 1;
  for (const id of [2, 3]) closed(cluster, id, 1);
  cluster.settle();
  assert.deepEqual([cluster.status(1).role, cluster.status(2).role], ['leader', 'leader']);
  assert.ok(cluster.core(1).quorumAgeTicks() < election_ticks, 'its quorum is young');
  const { commit } = cluster.status(1);
  assert.equal(cluster.core(1).requestRead(1), true);
  cluster.propose(1, 'lost');
  cluster.propose(2, 'kept');
  while (cluster.status(1).role === 'leader') cluster.ticks(1);
  assert.deepEqual([cluster.status(1).commit, cluster.member(1).reads], [commit, []]);
  cluster.cut = () => false;
  cluster.ticksUntil(() => cluster.commands(1).length > 0, 'it hears of its successor');
  assert.deepEqual([cluster.commands(1), cluster.member(1).reads_failed], [['kept'], [1]]);
});
