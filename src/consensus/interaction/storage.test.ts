/**
 * Tests that the Raft core keeps working while disk writes are in progress. They correspond to the
 * interaction tests of etcd's Raft library. Each item names etcd's script and says what is checked here.
 *
 * - async_storage_writes: writes in progress delay neither replication nor other writes, and nothing is
 *   acknowledged before it is on disk.
 * - async_storage_writes_append_aba_race: if entries are replaced and then restored, only the last write
 *   makes them durable.
 * - async_storage_writes_apply_nonlocally_committed (newer): does not apply, because a member applies an
 *   entry only when it is on its own disk. The third test checks that.
 * - commit_index_regression (newer): a member whose disk has lost acknowledged entries stops with an error.
 *
 * The unit tests are in ../core/replication.test.ts ("the core keeps working …", "the leader counts its own
 * log …") and ../core/entry-log.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configurationOf } from '../core/configuration.ts';
import { createCore } from '../core/core.ts';
import type { Core } from '../core/core-api.ts';
import { InvariantError } from '../invariant.ts';
import { TestCluster, testOptions } from '../testing/cluster.ts';
import { diskOf, line } from '../testing/scene.ts';
import type { Entry, Message, Ready } from '../types.ts';

function follower(): Core {
  return createCore(testOptions(1), {
    hard_state: { term: 0, vote: 0, commit: 0 },
    snapshot: { index: 0, term: 0, configuration: configurationOf([1, 2, 3]) },
    entries: [],
    applied: 0,
  });
}

/**
 * Returns an append from the leader `from` in `term`. It has one entry for each of `terms`, following the
 * entry `prev`.
 */
function append(from: number, term: number, prev: [index: number, term: number], terms: number[]): Message {
  const [prev_index, prev_term] = prev;
  const entries = terms.map(
    (of, i): Entry => ({ index: prev_index + 1 + i, term: of, kind: 'command', data: new Uint8Array(1) }),
  );
  return { type: 'append', from, to: 1, term, prev_index, prev_term, entries, commit: 0 };
}

function take(core: Core): Ready {
  const ready = core.ready();
  assert.ok(ready, 'nothing to do');
  return ready;
}

function promises(ready: Ready): string[] {
  return ready.messages_after_sync.map(line);
}

test('writes in progress delay neither replication nor other writes', () => {
  const core = follower();
  core.step(append(2, 1, [0, 0], [1]));
  const first = take(core);
  core.step(append(2, 1, [1, 1], [1, 1]));
  const second = take(core);
  core.step({ type: 'heartbeat', from: 2, to: 1, term: 1, commit: 0, round: 4 });
  const third = take(core);
  assert.deepEqual(
    [first, second, third].map((ready) => ready.entries.length),
    [1, 2, 0],
    'each entry is written once',
  );
  assert.deepEqual([promises(first), promises(second)], [['1>2 t1 has 1'], ['1>2 t1 has 3']]);
  // The term is not on disk yet, so the reply to the heartbeat also waits for the sync.
  assert.deepEqual([third.messages, promises(third)], [[], ['1>2 t1 heard 4']]);
  core.synced(second.seq);
  core.step({ type: 'heartbeat', from: 2, to: 1, term: 1, commit: 3, round: 5 });
  const fourth = take(core);
  assert.deepEqual(fourth.messages.map(line), ['1>2 t1 heard 5'], 'now the term is on disk');
  assert.deepEqual(
    fourth.committed.map((entry) => entry.index),
    [1, 2, 3],
  );
});

test('entries that are replaced and then restored become durable only with the last write', () => {
  const core = follower();
  core.step(append(2, 1, [0, 0], [1]));
  core.synced(take(core).seq);
  // Entry 2 is written three times: with term 1 (A), with term 2 by another leader (B), and as A again by the
  // leader of term 3.
  core.step(append(2, 1, [1, 1], [1]));
  const a = take(core);
  core.step(append(3, 2, [1, 1], [2]));
  const b = take(core);
  core.step(append(2, 3, [1, 1], [1, 3]));
  const again = take(core);
  assert.deepEqual(
    again.entries.map((entry) => `${entry.index}/${entry.term}`),
    ['2/1', '3/3'],
    'what was written once is written again: B lies over it',
  );
  core.step({ type: 'heartbeat', from: 2, to: 1, term: 3, commit: 3, round: 1 });
  const committed: number[] = [];
  const drain = (): number[] => {
    for (let ready = core.ready(); ready !== null; ready = core.ready())
      committed.push(...ready.committed.map((entry) => entry.index));
    return committed;
  };
  assert.deepEqual(drain(), [1]);
  core.synced(a.seq);
  assert.deepEqual(drain(), [1], 'the first write is done, and B will lie over it');
  core.synced(b.seq);
  assert.deepEqual(drain(), [1]);
  core.synced(again.seq);
  assert.deepEqual(drain(), [1, 2, 3]);
});

test('a leader with a slow disk commits through its followers, but applies only after its own sync', () => {
  const cluster = new TestCluster([1, 2, 3]);
  cluster.elect(1);
  cluster.settle();
  // From here on, the leader's disk is slow and those of the followers are fast.
  const waiting: Ready[] = [];
  const pump = (): void => {
    for (let ready = cluster.core(1).ready(); ready !== null; ready = cluster.core(1).ready()) {
      waiting.push(ready);
      cluster.queue.push(...ready.messages);
    }
  };
  const run = (): void => {
    for (let i = 0; i < 4; i++) {
      pump();
      while (cluster.deliver());
      for (const id of [2, 3]) cluster.pump(id);
    }
    pump();
  };
  const late: Message[] = [];
  cluster.cut = (m) => {
    if (m.from !== 3 || m.type !== 'append-reply') return false;
    late.push(m);
    return true;
  };
  cluster.propose(1, 'a');
  run();
  assert.equal(
    cluster.status(1).commit,
    1,
    'it is in its log and on the disk of one other: no majority of disks',
  );
  cluster.cut = () => false;
  for (const m of late) cluster.core(1).step(m);
  run();
  assert.equal(cluster.status(1).commit, 2, 'two of three have it on disk');
  assert.deepEqual(
    waiting.flatMap((ready) => ready.committed),
    [],
  );
  for (const { seq } of waiting.splice(0)) cluster.core(1).synced(seq);
  pump();
  assert.deepEqual(
    waiting.flatMap((ready) => ready.committed.map((entry) => entry.index)),
    [2],
  );
});

test('a vote that is requested during another write is sent only after its own write', () => {
  const core = follower();
  core.step(append(2, 1, [0, 0], [1]));
  const first = take(core);
  core.leaderLost(2, 5);
  core.step({
    type: 'vote',
    from: 3,
    to: 1,
    term: 2,
    pre: false,
    last_index: 9,
    last_term: 1,
    transfer: false,
  });
  const second = take(core);
  assert.deepEqual(second.hard_state, { term: 2, vote: 3, commit: 0 });
  assert.deepEqual([second.messages, promises(second)], [[], ['1>3 t2 vote yes']]);
  // A heartbeat of that term is answered only when the term is on disk, though the first write is done.
  core.synced(first.seq);
  core.step({ type: 'heartbeat', from: 3, to: 1, term: 2, commit: 0, round: 1 });
  const third = take(core);
  assert.deepEqual([third.messages, promises(third)], [[], ['1>3 t2 heard 1']]);
});

test('a member whose disk has lost acknowledged entries stops with an error', () => {
  const cluster = new TestCluster([1, 2, 3]);
  cluster.elect(1);
  for (const text of ['a', 'b']) cluster.propose(1, text);
  cluster.settle();
  cluster.crash(3);
  const member = cluster.member(3);
  assert.deepEqual(diskOf(cluster, 3), ['1/1', '2/1', '3/1']);
  member.disk = member.disk.slice(0, 1);
  member.hard_state = { ...member.hard_state, commit: 0 };
  cluster.restart(3);
  assert.throws(
    () => cluster.ticks(4),
    (error) => {
      assert.ok(error instanceof InvariantError, String(error));
      assert.match(error.message, /acknowledged entries were lost/);
      return true;
    },
  );
});
