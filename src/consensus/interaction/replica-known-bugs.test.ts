/**
 * Regression tests of the replica, in virtual time, for bugs that other Raft implementations have had with
 * paused processes, disks and closed connections. Each item names a bug and says what is checked.
 *
 * - Stale reads after a process was paused: a leader that resumes after its successor was elected answers
 *   neither pending nor new reads. See also ../replica/replica.test.ts, "a leader that was paused …". A
 *   pause shorter than an election timeout has no effect.
 * - A read index is served before an entry of the leader's term is committed: a new leader answers no read
 *   until its first entry is committed.
 * - A new leader acts before it has applied the earlier commits: `established` is reported only after all of
 *   them are applied.
 * - A leader that cannot write its log stays leader: a hung disk ends its leadership, and causes no further
 *   elections.
 * - Everything waits for the slowest disk: a follower with a hung disk delays no other member.
 * - Partial connectivity causes an election loop: the leader stays if the connection between two of three
 *   members closes, or if connections flap.
 * - Entries that a deposed leader has acknowledged are lost: if all connections of the leader close, another
 *   member leads within ticks and has every acknowledged entry.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConsensusError } from '../api.ts';
import { bytes, Cluster, election_ms, timing } from '../testing/replicas.ts';
import type { MemberId } from '../types.ts';
import { decodeFrame } from '../wire.ts';

async function refusedAs(c: Cluster, promise: Promise<unknown>, code: ConsensusError['code']): Promise<void> {
  await assert.rejects(c.wait(promise), (error) => {
    assert.ok(error instanceof ConsensusError, String(error));
    assert.equal(error.code, code);
    return true;
  });
}

/** Closes the connection between two members and keeps them from reconnecting. */
function close(c: Cluster, a: MemberId, b: MemberId): void {
  c.network.cut(a, b);
  c.network.cut(b, a);
  c.network.reset(a, b, Number.MAX_SAFE_INTEGER / 2);
}

/** Returns each member's term and leader. */
function view(c: Cluster): string[] {
  return [...c.members.values()].map(({ id, replica }) => {
    const { term, leader } = replica.status();
    return `${id}: term ${term}, leader ${leader}`;
  });
}

test('a paused leader that resumes after its successor was elected answers no read', async () => {
  const c = await Cluster.of(3);
  await c.propose(1, 'a');
  const old = c.member(1);
  const before = old.replica.readIndex();
  before.catch(() => undefined);
  // Let the leader send the heartbeats for this read, then freeze it. The replies and all later messages wait
  // in its sockets.
  await c.clock.run(0);
  old.node.freeze();
  await c.until(() => c.leaders().some((m) => m.id !== 1), 20_000, 'no successor');
  const next = c.leaders().find((m) => m.id !== 1)!;
  await c.propose(next.id, 'b');
  const first = old.replica.readIndex();
  first.catch(() => undefined);
  old.node.thaw();
  await refusedAs(c, first, 'not-leader');
  await refusedAs(c, before, 'not-leader');
  await c.same(['a', 'b']);
  await c.end();
});

test('a leader that is paused for less than an election timeout stays leader', async () => {
  const c = await Cluster.of(3);
  await c.propose(1, 'a');
  const { term } = c.replica(1).status();
  c.member(1).node.freeze();
  await c.clock.run(0.9 * election_ms - timing.heartbeat_ticks * timing.tick_ms);
  c.member(1).node.thaw();
  await c.propose(1, 'b');
  const { index } = await c.wait(c.replica(1).readIndex());
  assert.ok(index >= 1);
  assert.equal(c.replica(1).status().term, term);
  await c.same(['a', 'b']);
  await c.end();
});

test('a new leader answers no read before its first entry is committed', async () => {
  const c = await Cluster.of(3);
  await c.propose(1, 'a');
  c.network.filter = (_from, to, frame) => to !== 2 || decodeFrame(frame).type !== 'append-reply';
  await c.wait(c.replica(1).transferLeadership(2));
  await c.until(() => c.replica(2).status().role === 'leader', 1000, 'it does not lead');
  assert.equal(c.replica(2).status().established, false);
  await refusedAs(c, c.replica(2).readIndex(), 'busy');
  c.network.filter = () => true;
  await c.settled(2);
  const { index, term } = await c.wait(c.replica(2).readIndex());
  assert.deepEqual([index, term], [c.replica(2).status().commit, c.replica(2).status().term]);
  await c.end();
});

test('a leader is `established` only after it has applied all earlier commits', async () => {
  const c = await Cluster.of(3);
  const values = Array.from({ length: 1500 }, (_, i) => `${i}`);
  await c.wait(Promise.all(values.map((value) => c.replica(1).propose(bytes(value)))));
  await c.same(values);
  // All members restart from their logs, so the new leader still has to apply every entry.
  const dead = [1, 2, 3].map((id) => c.kill(id));
  const leading: { readonly established: boolean; readonly applied: number }[] = [];
  for (const member of dead) {
    const { replica, machine } = await c.restart(member);
    replica.on('role', ({ role, established }) => {
      if (role === 'leader') leading.push({ established, applied: machine.values.length });
    });
  }
  await c.settled();
  assert.equal(leading[0]?.established, false, 'it leads before it is established');
  const established = leading.filter((of) => of.established);
  assert.ok(established.length > 0);
  for (const { applied } of established) assert.equal(applied, values.length);
  await c.end();
});

test('a leader with a hung disk is replaced, and causes no further elections', async () => {
  const c = await Cluster.of(3);
  await c.propose(1, 'a');
  c.member(1).disk.faults = {
    before: (operation) => (operation === 'sync' ? new Promise<void>(() => undefined) : undefined),
  };
  c.replica(1)
    .propose(bytes('b'))
    .catch(() => undefined);
  await c.until(() => c.leaders().some((m) => m.id !== 1), 5000 + 2 * election_ms, 'no successor');
  const next = c.leaders().find((m) => m.id !== 1)!;
  await c.propose(next.id, 'c');
  const { term } = next.replica.status();
  await c.clock.run(20 * election_ms);
  assert.deepEqual([next.replica.status().role, next.replica.status().term], ['leader', term]);
  assert.deepEqual(next.machine.values, ['a', 'b', 'c'], 'two disks of three had b');
  assert.equal(c.member(1).machine.values.includes('c'), false, 'nothing is applied that its disk has not');
  const dead = c.kill(1);
  dead.disk.faults = {};
  await c.restart(dead);
  await c.same(['a', 'b', 'c']);
  await c.end();
});

test('a follower with a hung disk does not delay commits', async () => {
  const c = await Cluster.of(3);
  const { term } = c.replica(1).status();
  c.member(3).disk.faults = {
    before: (operation) => (operation === 'sync' ? new Promise<void>(() => undefined) : undefined),
  };
  for (const value of ['a', 'b', 'c']) {
    const from = c.clock.now_ms();
    await c.propose(1, value);
    assert.ok(c.clock.now_ms() - from <= 4, 'two messages of 1 ms each');
  }
  await c.clock.run(10 * election_ms);
  assert.deepEqual([c.replica(1).status().role, c.replica(1).status().term], ['leader', term]);
  assert.deepEqual(c.member(3).machine.values, []);
  c.kill(3);
  await c.end();
});

test('the leader stays when the connection between any two of three members closes', async () => {
  for (const leader of [1, 2, 3]) {
    const c = await Cluster.of(3, leader);
    if (leader !== 1) await c.wait(c.replica(1).transferLeadership(leader));
    await c.settled(leader);
    await c.clock.run(2 * election_ms);
    const { term } = c.replica(leader).status();
    close(c, 1, 2);
    await c.clock.run(50 * election_ms);
    const { role, term: now } = c.replica(leader).status();
    assert.deepEqual([role, now], ['leader', term], c.trace(`${leader} leads`));
    assert.equal(c.replica(3).status().term, term);
    await c.propose(leader, 'x');
    await c.end();
  }
});

test('flapping links cause no election while a majority reaches the leader', async () => {
  const c = await Cluster.of(5);
  await c.clock.run(election_ms);
  const before = view(c);
  for (let i = 0; i < 200; i++) {
    // Only one link is down at a time. Each recovers before the next one closes.
    c.network.reset(1, 2 + (i % 4), 150);
    await c.clock.run(200);
  }
  await c.clock.run(election_ms);
  assert.deepEqual(view(c), before);
  await c.end();
});

test('a leader whose connections all close is replaced within ticks, and no commit is lost', async () => {
  for (const size of [3, 5]) {
    const c = await Cluster.of(size);
    await c.propose(1, 'a');
    const others = [...c.members.keys()].filter((id) => id !== 1);
    const from = c.clock.now_ms();
    for (const id of others) c.network.reset(1, id, 500);
    await c.until(() => c.leaders().some((m) => m.id !== 1), 1000, 'no successor');
    assert.ok(c.clock.now_ms() - from <= 2 * timing.tick_ms, `${c.clock.now_ms() - from} ms`);
    const next = c.leaders().find((m) => m.id !== 1)!;
    await c.propose(next.id, 'b');
    // The old leader does not know about its successor yet. It still acts as leader, but can complete neither
    // reads nor writes.
    assert.equal(c.replica(1).status().role, 'leader');
    const read = c.replica(1).readIndex();
    const write = c.replica(1).propose(bytes('lost'));
    for (const promise of [read, write]) promise.catch(() => undefined);
    await refusedAs(c, read, 'not-leader');
    await refusedAs(c, write, 'lost');
    await c.same(['a', 'b']);
    await c.end();
  }
});
