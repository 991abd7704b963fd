/**
 * Tests of membership changes that correspond to the interaction tests of etcd's Raft library. In etcd a
 * change takes effect when it is applied, but here when it is appended (Ongaro's thesis, section 4.1). Also,
 * the caller never chooses between a simple and a joint change here. Each item names etcd's script and says
 * what is checked here.
 *
 * - confchange_v1_add_single: a new, empty voter catches up by snapshot and log, and counts as soon as the
 *   change is appended.
 * - confchange_v2_add_single_auto: the same test shows that this takes one config entry and no joint
 *   configuration.
 * - confchange_v2_add_single_explicit: does not apply, because a joint configuration cannot be requested and
 *   is left as soon as possible.
 * - confchange_v2_add_double_auto: adding or removing two voters takes two config entries, and the leader
 *   appends the second by itself.
 * - confchange_v2_add_double_implicit: the same test. In addition, other changes are refused while the
 *   configuration is joint.
 * - confchange_v1_remove_leader: a leader that removes itself does not count towards the quorum for that
 *   change, but serves until it is done.
 * - confchange_v1_remove_leader_stepdown: entries proposed after the leader's removal are not lost.
 * - confchange_v2_replace_leader: the leadership is transferred to the new member in the middle of the
 *   change.
 * - confchange_v2_replace_leader_stepdown: a leader that replaces itself completes the change and then steps
 *   down.
 * - confchange_drop_if_unapplied: a second change is refused until the first is applied, and adds nothing to
 *   the Raft log.
 * - confchange_disable_validation: does not apply, because the check of the previous item cannot be switched
 *   off.
 *
 * The unit tests are in ../core/membership.test.ts and, for single changes, in ../core/leadership.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configurationOf, isJoint } from '../core/configuration.ts';
import { planChange } from '../core/membership.ts';
import { TestCluster } from '../testing/cluster.ts';
import { flow, recorded } from '../testing/scene.ts';
import type { MemberChange, MemberId, Message } from '../types.ts';

const add = (id: MemberId): MemberChange => ({ type: 'add-voter', id });
const remove = (id: MemberId): MemberChange => ({ type: 'remove', id });

function accepted(cluster: TestCluster, leader: MemberId, changes: readonly MemberChange[]): void {
  const result = cluster.core(leader).proposeChange(changes);
  assert.ok(result.ok, result.ok ? '' : result.detail);
}

function refusal(cluster: TestCluster, leader: MemberId, changes: readonly MemberChange[]): string {
  const result = cluster.core(leader).proposeChange(changes);
  return result.ok ? 'accepted' : result.detail;
}

/** The indexes of the config entries on the disk of `id`. */
function configEntries(cluster: TestCluster, id: MemberId): number[] {
  return cluster
    .member(id)
    .disk.filter((entry) => entry.kind === 'config')
    .map((entry) => entry.index);
}

function led(voters: readonly MemberId[]): TestCluster {
  const cluster = new TestCluster(voters);
  cluster.elect(voters[0]!);
  cluster.ticks(2);
  return cluster;
}

test('a new, empty voter catches up by snapshot and log, and counts once the change is appended', () => {
  const cluster = led([1]);
  for (const text of ['a', 'b']) cluster.propose(1, text);
  cluster.settle();
  cluster.compact(1, 0);
  cluster.add(2);
  const said = recorded(
    cluster,
    (m) => m.type === 'snapshot' || (m.type === 'append' && m.entries.length > 0),
  );
  accepted(cluster, 1, [add(2)]);
  const { last_index } = cluster.status(1);
  cluster.pump(1);
  assert.deepEqual([cluster.status(1).commit, last_index], [3, 4], 'its own disk is not a majority any more');
  cluster.ticksUntil(() => cluster.status(2).applied === 4, 'the new voter has it');
  assert.equal(said.filter((of) => of.includes('snapshot')).length, 1);
  assert.deepEqual(said.at(-1), '1>2 t1 after 3/1 [c4/1] commit 3');
  assert.deepEqual(cluster.commands(2), ['a', 'b']);
  assert.deepEqual(cluster.status(2).configuration, configurationOf([1, 2]));
  assert.deepEqual(configEntries(cluster, 1), [4], 'in one config entry, never joint');
  assert.equal(flow(cluster, 1, 2), 'replicate 4');
});

test('only a change of several voters is joint, and it is then left automatically', () => {
  const three = configurationOf([1, 2, 3]);
  const plans: [MemberChange[], joint: boolean][] = [
    [[add(4)], false],
    [[remove(3)], false],
    [[add(4), { type: 'add-learner', id: 5 }, { type: 'add-learner', id: 6 }], false],
    [[add(4), remove(3)], true],
    [[add(4), add(5)], true],
  ];
  for (const [changes, joint] of plans) {
    const plan = planChange(three, changes);
    assert.ok(plan.ok);
    assert.deepEqual([isJoint(plan.configuration), plan.configuration.auto_leave], [joint, joint]);
  }
});

test('adding or removing two voters takes two config entries, and the leader appends the second', () => {
  const cluster = led([1]);
  for (const id of [2, 3]) cluster.add(id);
  const before = cluster.status(1).last_index;
  accepted(cluster, 1, [add(2), add(3)]);
  assert.ok(isJoint(cluster.status(1).configuration));
  cluster.ticksUntil(
    () => [2, 3].every((id) => cluster.status(id).applied === before + 2),
    'everybody has both',
  );
  assert.deepEqual(configEntries(cluster, 1), [before + 1, before + 2]);
  for (const id of [1, 2, 3]) assert.deepEqual(cluster.status(id).configuration, configurationOf([1, 2, 3]));
  cluster.ticks(2);
  accepted(cluster, 1, [remove(2), remove(3)]);
  cluster.ticksUntil(() => cluster.status(1).applied === before + 4, 'alone again');
  assert.deepEqual(configEntries(cluster, 1), [before + 1, before + 2, before + 3, before + 4]);
  assert.deepEqual(cluster.status(1).configuration, configurationOf([1]));
});

test('other changes are refused during a joint configuration, also by a new leader', () => {
  const cluster = led([1, 2, 3]);
  for (const id of [4, 5]) cluster.add(id);
  // All members receive the joint entry, but the acknowledgements of the old voters do not reach the leader.
  cluster.cut = (m) => m.type === 'append-reply' && m.to === 1 && m.from < 4;
  accepted(cluster, 1, [add(4), add(5)]);
  cluster.ticks(3);
  assert.match(refusal(cluster, 1, [remove(2)]), /entry 2 is not applied yet/);
  cluster.cut = (m) => m.from === 1 || m.to === 1 || m.type === 'append-reply';
  cluster.ticksUntil(() => cluster.leader() > 1, 'another leads');
  const next = cluster.leader();
  assert.ok(isJoint(cluster.status(next).configuration));
  assert.match(refusal(cluster, next, [remove(2)]), /entry 2 is not applied yet/);
  cluster.cut = () => false;
  cluster.ticksUntil(() => !isJoint(cluster.status(1).configuration), 'it finishes what the other began');
  assert.deepEqual(cluster.status(1).configuration.voters, [1, 2, 3, 4, 5]);
});

test('a second change is refused until the first is applied, and leaves no trace in the log', () => {
  const cluster = led([1, 2, 3]);
  accepted(cluster, 1, [remove(3)]);
  const { last_index, configuration } = cluster.status(1);
  assert.match(refusal(cluster, 1, [add(3)]), /not applied yet/);
  assert.deepEqual(cluster.status(1).last_index, last_index);
  assert.deepEqual(cluster.status(1).configuration, configuration);
  // The change gets committed but not applied, as with a slow state machine.
  const core = cluster.core(1);
  let handed = 0;
  for (let i = 0; i < 4; i++) {
    for (let ready = core.ready(); ready !== null; ready = core.ready()) {
      cluster.queue.push(...ready.messages, ...ready.messages_after_sync);
      core.synced(ready.seq);
      handed = ready.committed.at(-1)?.index ?? handed;
    }
    while (cluster.deliver());
    cluster.pump(2);
  }
  assert.equal(handed, last_index);
  assert.equal(cluster.status(1).commit, last_index);
  assert.match(refusal(cluster, 1, [add(3)]), /not applied yet/);
  core.applied(last_index);
  accepted(cluster, 1, [add(3)]);
});

test('a leader that removes itself does not count towards the quorum, but leads until the commit', () => {
  const cluster = led([1, 2, 3]);
  cluster.cut = (m) => m.from === 3 && m.to === 1 && m.type === 'append-reply';
  accepted(cluster, 1, [remove(1)]);
  const index = cluster.status(1).last_index;
  const behind = cluster.propose(1, 'behind');
  cluster.settle();
  // The entry is on the disks of members 1 and 2. That is a majority of the old voters, but not of the new
  // voters {2, 3}.
  assert.deepEqual([cluster.status(1).role, cluster.status(1).commit], ['leader', index - 1]);
  assert.ok(behind > index, 'it goes on taking proposals');
  cluster.cut = () => false;
  cluster.ticksUntil(() => cluster.status(1).role !== 'leader', 'it goes');
  cluster.ticksUntil(() => cluster.leader() > 1, 'another leads');
});

test('entries proposed after the removal of the leader are not lost', () => {
  const cluster = led([1, 2, 3]);
  accepted(cluster, 1, [remove(1)]);
  for (const text of ['a', 'b']) cluster.propose(1, text);
  const said = recorded(cluster, (m) => m.type === 'timeout-now');
  cluster.settle();
  assert.deepEqual(said, ['1>2 t1 campaign now'], 'nobody waits for silence');
  assert.equal(cluster.status(1).role, 'follower');
  cluster.ticksUntil(() => cluster.commands(2).length === 2, 'the successor has and commits it');
  assert.deepEqual(cluster.commands(2), ['a', 'b']);
  assert.deepEqual(cluster.status(2).configuration, configurationOf([2, 3]));
});

test('a leader that replaces itself completes the change and then steps down', () => {
  const cluster = led([1, 2, 3]);
  cluster.add(4);
  const before = cluster.status(1).last_index;
  accepted(cluster, 1, [add(4), remove(1)]);
  const said = recorded(cluster, (m: Message) => m.type === 'timeout-now' || (m.type === 'vote' && !m.pre));
  cluster.settle();
  assert.equal(said[0], '1>2 t1 campaign now');
  const next = cluster.leader();
  assert.notEqual(next, 1);
  cluster.ticks(3);
  assert.deepEqual(configEntries(cluster, next), [before + 1, before + 2]);
  for (const id of [2, 3, 4]) assert.deepEqual(cluster.status(id).configuration, configurationOf([2, 3, 4]));
  assert.equal(cluster.status(1).role, 'follower');
  // The removed member may not know that the change is complete, but it cannot disturb the others.
  const { term } = cluster.status(next);
  cluster.ticks(100);
  assert.deepEqual([cluster.leader(), cluster.status(next).term], [next, term]);
});

test('the leadership can be transferred to a new voter during the joint configuration', () => {
  const cluster = led([1, 2, 3]);
  cluster.add(4);
  // Member 4 catches up. The old voters' acknowledgements are dropped, so the configuration stays joint.
  cluster.cut = (m) => m.type === 'append-reply' && m.to === 1 && m.from !== 4;
  accepted(cluster, 1, [add(4), remove(1)]);
  const joint = cluster.status(1).last_index;
  cluster.ticksUntil(() => flow(cluster, 1, 4) === `replicate ${joint}`, 'the newcomer has everything');
  assert.ok(isJoint(cluster.status(1).configuration));
  assert.equal(cluster.core(1).transfer(4).ok, true);
  cluster.cut = (m) => m.type === 'vote-reply' && m.to === 4 && (m.from === 2 || m.from === 3);
  cluster.settle();
  assert.equal(cluster.status(4).role, 'candidate', '1 and 4 are a majority of neither half');
  cluster.cut = () => false;
  cluster.ticksUntil(() => cluster.leader() === 4, 'both halves do', 60);
  cluster.ticksUntil(() => !isJoint(cluster.status(4).configuration), 'it ends the change');
  cluster.ticks(3);
  for (const id of [2, 3, 4]) assert.deepEqual(cluster.status(id).configuration, configurationOf([2, 3, 4]));
});
