import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCluster, testOptions } from '../testing/cluster.ts';
import type { Entry, Message, RelayBranch } from '../types.ts';
import { configurationOf } from './configuration.ts';
import { createCore } from './core.ts';
import type { Core } from './core-api.ts';

const configuration = configurationOf([1, 2, 3], [4, 5, 6]);
const leaf = (id: number): RelayBranch => ({ id, below: [] });
const entry = (index: number): Entry => ({ index, term: 1, kind: 'command', data: new Uint8Array([index]) });

function coreOf(id: number, fault?: string): Core {
  const snapshot = { index: 0, term: 0, configuration };
  const hard_state = { term: 1, vote: 0, commit: 0 };
  const initial = { hard_state, snapshot, entries: [], applied: 0 };
  return createCore(testOptions(id), fault === undefined ? initial : { ...initial, fault });
}

/** Delivers the messages to the core, syncs all its writes, and returns the messages that it sends. */
function said(core: Core, ...messages: readonly Message[]): Message[] {
  const out: Message[] = [];
  for (const m of messages) core.step(m);
  for (let ready = core.ready(); ready !== null; ready = core.ready()) {
    out.push(...ready.messages);
    core.synced(ready.seq);
    out.push(...ready.messages_after_sync);
    const last = ready.committed.at(-1);
    if (last !== undefined) core.applied(last.index);
  }
  return out;
}

const heartbeat = (
  to: number,
  below: readonly RelayBranch[],
  more: Partial<Extract<Message, { type: 'heartbeat' }>> = {},
): Message => ({
  type: 'heartbeat',
  from: 1,
  to,
  term: 1,
  commit: 0,
  round: 1,
  relay: { leader: 1, below },
  ...more,
});
const append = (to: number, from: number, entries: readonly Entry[], commit: number): Message => {
  const first = entries[0]?.index ?? 1;
  const prev_term = first === 1 ? 0 : 1;
  const place = { prev_index: first - 1, prev_term };
  return { type: 'append', from, to, term: 1, ...place, entries, commit };
};

test('a relay sends only committed entries', () => {
  const relay = coreOf(4);
  const fed = (out: readonly Message[]) =>
    out.flatMap((m) => (m.type === 'append' ? [[m.to, m.prev_index, m.entries.length, m.commit]] : []));
  const first = said(relay, append(4, 1, [entry(1), entry(2)], 0), heartbeat(4, [leaf(5)]));
  assert.deepEqual(fed(first), [[5, 0, 0, 0]]);
  const ok = { from: 5, to: 4, term: 1, hint_index: 0, hint_term: 0 } as const;
  said(relay, { type: 'append-reply', ...ok, ok: true, index: 0 });
  assert.deepEqual(fed(said(relay, append(4, 1, [entry(3)], 2))), [[5, 0, 2, 2]]);
});

test('a relay forwards heartbeats, and reports the answers in its next reply to the leader', () => {
  const relay = coreOf(4);
  const heartbeats = (out: readonly Message[]) =>
    out.flatMap((m) => (m.type === 'heartbeat' ? [[m.to, m.round, m.relay]] : []));
  const below = [{ id: 5, below: [leaf(6)] }];
  assert.deepEqual(heartbeats(said(relay, heartbeat(4, below))), [[5, 1, { leader: 1, below: [leaf(6)] }]]);
  const reports = [{ id: 6, match: 0, round: 1 }];
  said(relay, { type: 'heartbeat-reply', from: 5, to: 4, term: 1, round: 1, reports });
  const answers = said(relay, heartbeat(4, below, { round: 2 })).filter((m) => m.type === 'heartbeat-reply');
  assert.deepEqual(
    answers.map((m) => m.reports),
    [[{ id: 5, match: 0, round: 1 }, ...reports]],
  );
  // Once the leader has taken its children away, the relay forwards no more heartbeats.
  assert.deepEqual(heartbeats(said(relay, heartbeat(4, [], { round: 3 }))), []);
});

test('a relay that gets no heartbeats from the leader stops sending to its children', () => {
  const relay = coreOf(4);
  said(relay, append(4, 1, [entry(1)], 0), heartbeat(4, [leaf(5)]));
  const ok = { from: 5, to: 4, term: 1, hint_index: 0, hint_term: 0 } as const;
  said(relay, { type: 'append-reply', ...ok, ok: true, index: 0 });
  for (let tick = 0; tick < 7; tick++) relay.tick();
  const out = said(relay, append(4, 1, [], 1), append(4, 1, [entry(2)], 2));
  assert.deepEqual(
    out.filter((m) => m.to === 5),
    [],
  );
});

test('voters accept relayed entries, learners also relayed heartbeats, and faulty members neither', () => {
  const relayed = (to: number): Message => heartbeat(to, [], { from: 4 });
  const entries = (to: number): Message => ({ ...append(to, 4, [entry(1)], 1), relayed: true }) as Message;
  const answers = (core: Core, m: Message) => said(core, m).map(({ type, to }) => [type, to]);
  const seen = (core: Core) => [core.status().leader, core.status().commit];
  const learner = coreOf(5);
  assert.deepEqual(answers(learner, relayed(5)), [['heartbeat-reply', 4]]);
  assert.deepEqual(answers(learner, entries(5)), [['append-reply', 4]]);
  assert.deepEqual(seen(learner), [1, 1]);
  const voter = coreOf(2);
  assert.deepEqual(answers(voter, relayed(2)), []);
  assert.deepEqual(answers(voter, entries(2)), [['append-reply', 4]]);
  assert.deepEqual(seen(voter), [0, 1]);
  const damaged = coreOf(5, 'damaged');
  assert.deepEqual(answers(damaged, relayed(5)), []);
  assert.deepEqual(answers(damaged, entries(5)), []);
  assert.deepEqual(seen(damaged), [0, 0]);
});

test('a relayed heartbeat of an old term or an old round is not answered', () => {
  const learner = coreOf(5);
  assert.equal(said(learner, heartbeat(5, [], { from: 4, round: 7 })).length, 1);
  assert.deepEqual(said(learner, heartbeat(5, [], { from: 6, round: 7 })), []);
  assert.equal(said(learner, heartbeat(5, [], { from: 6, round: 8 })).length, 1);
  const newer = heartbeat(5, [], { from: 6, term: 2, round: 1, relay: { leader: 3, below: [] } });
  assert.equal(said(learner, newer).length, 1);
  assert.equal(learner.status().leader, 3);
  assert.deepEqual(said(learner, heartbeat(5, [], { from: 4, round: 9 })), []);
  assert.equal(learner.status().term, 2);
  // The learner first learns the new term directly from the leader. It must still accept a relayed heartbeat
  // of round 1, because rounds restart in each term.
  said(learner, { type: 'heartbeat', from: 2, to: 5, term: 3, commit: 0, round: 1 });
  const first = heartbeat(5, [], { from: 6, term: 3, round: 1, relay: { leader: 2, below: [] } });
  assert.equal(said(learner, first).length, 1);
});

test('a relay neither serves nor reports a child that needs entries which it has compacted', () => {
  const snapshot = { index: 5, term: 1, configuration };
  const hard_state = { term: 1, vote: 0, commit: 5 };
  const relay = createCore(testOptions(4), { hard_state, snapshot, entries: [], applied: 5 });
  said(relay, heartbeat(4, [leaf(5)]));
  const no = { from: 5, to: 4, term: 1, ok: false, index: 5, hint_index: 0, hint_term: 0 } as const;
  assert.deepEqual(said(relay, { type: 'append-reply', ...no }), []);
  said(relay, { type: 'heartbeat-reply', from: 5, to: 4, term: 1, round: 1 });
  const [answer] = said(relay, heartbeat(4, [leaf(5)], { round: 2 })).filter((m) => m.to === 1);
  assert.ok(answer?.type === 'heartbeat-reply' && answer.reports === undefined);
});

test('a relay repeats a lost append when the child answers a heartbeat', () => {
  const relay = coreOf(4);
  said(relay, append(4, 1, [entry(1)], 1), heartbeat(4, [leaf(5)]));
  const reply: Message = { type: 'heartbeat-reply', from: 5, to: 4, term: 1, round: 1 };
  assert.deepEqual(
    said(relay, reply).map((m) => [m.type, m.to]),
    [['append', 5]],
  );
});

test('a promoted learner gets entries directly from the leader, from its last reported index', () => {
  const cluster = new TestCluster([1, 2, 3], {
    learners: [4, 5, 6, 7],
    options: { relays: { over: 3, fan_out: 2 } },
  });
  cluster.elect(1);
  const relayed = () => cluster.progress(1).filter(({ via }) => via !== undefined);
  cluster.ticksUntil(() => relayed().length === 2, 'two learners hang below relays');
  const { id } = relayed()[0]!;
  const index = cluster.propose(1, 'x');
  cluster.ticksUntil(() => cluster.progress(1).every(({ match }) => match >= index), 'all have it');
  const sent: Message[] = [];
  cluster.onSend = (m) => {
    if (m.type === 'append' && m.to === id) sent.push(m);
  };
  assert.ok(cluster.core(1).proposeChange([{ type: 'add-voter', id }]).ok);
  const own = cluster.progress(1).find((of) => of.id === id)!;
  assert.equal(own.via, undefined);
  assert.equal(own.match, index, 'shown as it was reported');
  cluster.pump(1);
  assert.deepEqual(
    sent.map((m) => [m.from, m.type === 'append' && m.prev_index]),
    [[1, index]],
  );
  cluster.ticksUntil(() => cluster.status(id).configuration.voters.includes(id), 'it votes');
  cluster.checkLogs();
});

for (const seed of [1, 2, 3, 4, 5, 6, 7, 8]) {
  test(`with relays, all logs converge despite an unreliable network and crashes (seed ${seed})`, () => {
    const learners = [4, 5, 6, 7, 8, 9, 10];
    const cluster = new TestCluster([1, 2, 3], {
      learners,
      seed,
      options: { relays: { over: 3, fan_out: 2 } },
      faults: { drop: 0.05, duplicate: 0.1, reorder: 0.2, sync_steps: 3 },
    });
    let relayed = 0;
    cluster.onSend = (m) => {
      if (m.type !== 'append' || m.relayed !== true) return;
      relayed++;
      assert.ok(m.prev_index + m.entries.length <= m.commit, 'a relay sends committed entries only');
      assert.ok(learners.includes(m.from), 'only learners relay');
    };
    const ids = [...cluster.members.keys()];
    const any = () => ids[Math.floor(cluster.random() * ids.length)]!;
    const down: number[] = [];
    for (let step = 0; step < 12_000; step++) {
      const chance = cluster.random();
      if (chance < 0.6) cluster.deliver();
      else if (chance < 0.75) cluster.tick(any());
      else if (chance < 0.77) cluster.propose(cluster.leader() || 1, `v${step}`);
      else if (chance < 0.771) cluster.compact(any(), 3);
      else if (chance < 0.772 && down.length < 3) {
        const id = any();
        if (cluster.member(id).up) {
          cluster.crash(id);
          down.push(id);
        }
      } else if (chance < 0.775 && down.length > 0) cluster.restart(down.shift()!);
      for (const id of ids) {
        cluster.pump(id);
        cluster.sync(id, false);
      }
      if (step % 500 === 0) cluster.lose(200);
    }
    assert.ok(relayed > 0);
    for (const id of down) cluster.restart(id);
    cluster.faults = { drop: 0, duplicate: 0, reorder: 0, sync_steps: 0 };
    cluster.ticksUntil(() => cluster.leader() !== 0, 'a leader');
    cluster.ticksUntil(() => cluster.propose(cluster.leader(), 'last') > 0, 'it takes a proposal');
    cluster.ticksUntil(
      () => ids.every((id) => cluster.commands(id).includes('last')),
      'all have the last one',
    );
    cluster.checkLogs();
  });
}

for (const level of [2, 3])
  test(`the leader waits for a silent learner on level ${level} only as long as that level needs`, () => {
    const cluster = new TestCluster([1, 2, 3], {
      learners: [4, 5, 6, 7, 8, 9, 10],
      options: { relays: { over: 3, fan_out: 2 }, adaptive: () => true },
    });
    const relayOf = (id: number): number | undefined =>
      cluster.progress(1).find((each) => each.id === id)?.via;
    const levelOf = (id: number | undefined): number => (id === undefined ? 0 : 1 + levelOf(relayOf(id)));
    const ids = [...cluster.members.keys()];
    cluster.elect(1);
    cluster.ticksUntil(() => ids.some((id) => levelOf(id) === 3), 'a tree of three levels');
    const tree = ids.map(relayOf);
    const learner = ids.find((id) => levelOf(id) === level && !tree.includes(id))!;
    const relay = relayOf(learner);

    let [last_round, silent_ticks] = [0, 0];
    cluster.onSend = (m) => {
      if (m.type !== 'heartbeat-reply' || m.to !== 1) return;
      for (const { id, round } of m.reports ?? [])
        if (id === learner && round > last_round) [last_round, silent_ticks] = [round, 0];
    };
    for (let tick = 0; tick < 100; tick++) {
      silent_ticks++;
      cluster.ticks(1);
      assert.deepEqual(ids.map(relayOf), tree, 'a relay that reaches its learners is not replaced');
    }

    cluster.cut = ({ from, to }) => from === relay && to === learner;
    while (relayOf(learner) === relay && silent_ticks < 100) {
      silent_ticks++;
      cluster.ticks(1);
    }
    // Six heartbeats may be lost, each level adds four, and the leader acts at the next one.
    assert.equal(silent_ticks, (6 + 4 * level + 1) * testOptions(1).heartbeat_ticks);
    cluster.propose(1, 'news');
    cluster.ticksUntil(() => cluster.commands(learner).includes('news'), 'the learner has the entry');
  });

test('when a relay needs a snapshot, the leader sends entries to its children at once', () => {
  const cluster = new TestCluster([1, 2, 3], {
    learners: [4, 5, 6, 7],
    options: { relays: { over: 3, fan_out: 2 }, adaptive: () => true },
  });
  cluster.elect(1);
  const relayed = () => cluster.progress(1).filter(({ via }) => via !== undefined);
  cluster.ticksUntil(() => relayed().length === 2, 'two learners hang below relays');
  const { id, via } = relayed()[0];
  cluster.cut = (m) => m.to === via && m.type === 'append';
  for (let at = 0; at < 5; at++) cluster.propose(1, `v${at}`);
  cluster.settle();
  cluster.compact(1, 0);
  cluster.cut = () => false;
  cluster.ticksUntil(() => cluster.commands(via).length === 5, 'the relay has installed the snapshot');
  cluster.ticks(2);
  assert.equal(cluster.commands(id).length, 5);
});
