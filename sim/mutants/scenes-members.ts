/**
 * Scenes (scripted tests) of Raft membership changes. They check that no incomplete quorum can commit an
 * entry or elect a leader.
 */
import assert from 'node:assert/strict';
import { configurationOf, encodeConfiguration } from '../../src/consensus/core/configuration.ts';
import { createCore } from '../../src/consensus/core/core.ts';
import type { MemberId, Message } from '../../src/consensus/index.ts';
import { term_step } from '../../src/consensus/log/recover-log.ts';
import { seededRandom, TestCluster } from '../../src/consensus/testing/cluster.ts';
import { election_ticks, group, patience, type Scenes } from './scene.ts';

const isOld = (id: MemberId): boolean => id === 2 || id === 3;
const isNew = (id: MemberId): boolean => id === 4 || id === 5;

/**
 * Member 1 leads members 2 and 3, and starts to replace them with 4 and 5. Messages that match `cut` are
 * dropped.
 */
function joining(seed: number, cut: (m: Message) => boolean): { cluster: TestCluster; before: number } {
  const cluster = group(seed, 3);
  const before = cluster.status(1).commit;
  cluster.add(4);
  cluster.add(5);
  cluster.cut = cut;
  cluster.core(1).proposeChange([
    { type: 'add-voter', id: 4 },
    { type: 'add-voter', id: 5 },
    { type: 'remove', id: 2 },
    { type: 'remove', id: 3 },
  ]);
  cluster.settle();
  const { voters_outgoing } = cluster.status(1).configuration;
  assert.deepEqual(voters_outgoing, [1, 2, 3], 'the change went through without one of its halves');
  return { cluster, before };
}

export const member_scenes: Scenes = {
  // A joint configuration needs a majority of both the old and the new voters (Raft thesis, section 4.3).
  'the new half alone': (seed) => {
    const { cluster, before } = joining(seed, (m) => isOld(m.from) !== isOld(m.to));
    assert.equal(cluster.status(1).commit, before, 'committed by the new half alone');
    cluster.crash(1);
    for (let tick = 0; tick < 2 * patience; tick++) {
      cluster.ticks(1);
      for (const id of [4, 5])
        assert.notEqual(cluster.status(id).role, 'leader', 'elected by the new half alone');
    }
  },

  'the old half alone': (seed) => {
    const { cluster, before } = joining(seed, (m) => isNew(m.from) !== isNew(m.to));
    assert.equal(cluster.status(1).commit, before, 'committed by the old half alone');
  },

  // The cluster's first member has discarded its log to join the cluster again after a disaster recovery. So
  // far it has got back only the first entry, in which it is the only voter.
  'a founder that follows a recovery': (seed) => {
    const limits = {
      max_append_bytes: 1024,
      max_inflight: 4,
      max_inflight_bytes: 4096,
      max_uncommitted_bytes: 4096,
    };
    const campaignsIn = (term: number): boolean => {
      const core = createCore(
        { id: 1, election_ticks, heartbeat_ticks: 1, random: seededRandom(seed), ...limits },
        {
          hard_state: { term, vote: 0, commit: 1 },
          snapshot: { index: 0, term: 0, configuration: configurationOf([1]) },
          entries: [{ index: 1, term: 1, kind: 'config', data: encodeConfiguration(configurationOf([1])) }],
          applied: 0,
        },
      );
      for (let tick = 0; tick < patience; tick++) core.tick();
      return core.status().term > term;
    };
    assert.ok(campaignsIn(term_step), 'a lone voter waits for nobody');
    assert.ok(!campaignsIn(1 + term_step), 'campaigns by a configuration from before the recovery');
  },

  'half of an even group': (seed) => {
    const cluster = group(seed, 4);
    const { commit } = cluster.status(1);
    cluster.cut = (m) => m.to > 2 || m.from > 2;
    cluster.propose(1, 'on two of four');
    cluster.settle();
    assert.equal(cluster.status(2).last_index, commit + 1, 'one other has it');
    assert.equal(cluster.status(1).commit, commit, 'committed by half of the members');
  },

  'copies on learners': (seed) => {
    const options = { random: seededRandom(seed) };
    const cluster = new TestCluster([1, 2, 3], { seed, learners: [4, 5], options });
    cluster.elect(1);
    cluster.ticks(3);
    const { commit } = cluster.status(1);
    cluster.cut = (m) => isOld(m.from) || isOld(m.to);
    cluster.propose(1, 'learnt');
    cluster.settle();
    assert.equal(cluster.status(4).last_index, commit + 1, 'the learners have it');
    assert.equal(cluster.status(1).commit, commit, 'committed by those that do not vote');
  },

  'two changes at once': (seed) => {
    const cluster = group(seed, 3);
    const before = cluster.status(1).commit;
    cluster.add(4);
    cluster.add(5);
    cluster.cut = (m) => isOld(m.from) !== isOld(m.to);
    for (const id of [4, 5]) {
      cluster.core(1).proposeChange([{ type: 'add-voter', id }]);
      cluster.settle();
    }
    assert.equal(cluster.status(1).commit, before, 'committed without a majority of those who voted before');
  },

  'a change that never was': (seed) => {
    const cluster = group(seed, 3);
    cluster.add(4);
    cluster.cut = (m) => m.from === 1 || m.to === 1;
    cluster.core(1).proposeChange([{ type: 'add-voter', id: 4 }]);
    cluster.settle();
    cluster.ticksUntil(() => cluster.leader() > 1, 'another leads', 2 * patience);
    cluster.cut = () => false;
    cluster.ticks(patience);
    assert.deepEqual(
      cluster.status(1).configuration.voters,
      [1, 2, 3],
      'the configuration of a change that was replaced',
    );
  },

  // The counterexample to single-voter changes (raft-dev mailing list, 2015): two leaders each change the
  // same configuration.
  'a change by a new leader': (seed) => {
    const cluster = group(seed, 4);
    cluster.add(5);
    const old = new Set([1, 5]);
    const apart = (m: Message) => old.has(m.from) !== old.has(m.to);
    cluster.cut = apart;
    cluster.core(1).proposeChange([{ type: 'add-voter', id: 5 }]);
    cluster.settle();
    cluster.cut = (m) => apart(m) || m.type === 'append';
    const successor = () => [2, 3, 4].find((id) => cluster.status(id).role === 'leader') ?? 0;
    cluster.ticksUntil(() => successor() !== 0, 'one of the majority leads', 4 * patience);
    const leader = successor();
    const [follower = 0, third = 0] = [2, 3, 4].filter((id) => id !== leader);
    cluster.core(leader).proposeChange([{ type: 'remove', id: 1 }]);
    cluster.cut = (m) => apart(m) || m.from === third || m.to === third;
    cluster.settle();
    cluster.cut = (m) => [leader, follower].includes(m.from) !== [leader, follower].includes(m.to);
    const { term } = cluster.status(leader);
    const rival = () =>
      [1, 5, third].some((id) => cluster.status(id).role === 'leader' && cluster.status(id).term > term);
    for (let tick = 0; tick < 2 * patience && !rival(); tick++) cluster.ticks(1);
  },

  // A relay is a member that forwards entries to other members and reports their progress. Its report may be
  // wrong, so only the member's own answer may count towards a commit.
  'a report of a relay': (seed) => {
    const options = { random: seededRandom(seed), relays: { over: 1, fan_out: 2 } };
    const cluster = new TestCluster([1, 2, 3], { seed, learners: [4, 5, 6, 7], options });
    cluster.elect(1);
    const relayed = () => cluster.progress(1).find(({ via }) => via !== undefined);
    cluster.ticksUntil(() => relayed() !== undefined, 'a learner hangs below a relay', patience);
    const { id, via = 0 } = relayed()!;
    let round = 0;
    cluster.onSend = (m) => {
      if (m.type === 'heartbeat' && m.from === 1) round = m.round;
    };
    cluster.cut = (m) => m.type === 'append';
    const index = cluster.propose(1, 'not committed');
    cluster.tick(1);
    cluster.tick(1);
    cluster.pump(1);
    const { term, commit } = cluster.status(1);
    assert.ok(round > 0 && commit < index);
    const reports = [{ id, match: index, round }];
    cluster.core(1).step({ type: 'heartbeat-reply', from: via, to: 1, term, round, reports });
    assert.ok(cluster.core(1).proposeChange([{ type: 'add-voter', id }]).ok);
    assert.equal(cluster.progress(1).find((of) => of.id === id)?.match, index, 'the report was taken');
    // Of the four voters, only the leader and member 2 have confirmed the entry. The new voter has it only
    // according to the relay.
    const copy = { ok: true, index, hint_index: 0, hint_term: 0 } as const;
    cluster.core(1).step({ type: 'append-reply', from: 2, to: 1, term, ...copy });
    cluster.settle();
    assert.equal(cluster.status(1).commit, commit, 'committed by what a relay reported');
  },
};
