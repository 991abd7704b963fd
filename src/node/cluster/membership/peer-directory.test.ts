import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StateView } from '../../../config/api.ts';
import { accept, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { MeshPeer, RpcHandler } from '../../../mesh/mesh-types.ts';
import type { Topology } from '../../../mesh/standing-links.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createPeerDirectory, type PeerDirectoryDeps } from './peer-directory.ts';

const peer = (member: number, number = member): MeshPeer => ({
  member,
  peer_id: `peer-${number}`,
  addresses: [`/ip4/10.0.0.${number}/tcp/1820`],
});
const members = (peers: readonly MeshPeer[]) => peers.map((one) => [one.member, one.peer_id]);
const no_client = { signal: new AbortController().signal, note: () => undefined };

/** Returns the fake dependencies of member 3 in a cluster of three. The test sets the peers' answers. */
function fakes(state: StateView = stateWith(...three_nodes)) {
  const env = createTestEnv();
  const handlers = new Map<string, RpcHandler>();
  const asked: { readonly member: number; readonly params: unknown }[] = [];
  const numbers: number[] = [];
  const seen = { id: 3, leader: 0, faulty: [] as { readonly id: number; readonly reason: string }[] };
  const set: (readonly MeshPeer[])[] = [];
  const up = new Set([1, 2]);
  const topologies: Topology[] = [];
  let answer: unknown = { index: 0, peers: null };
  const deps = {
    env,
    mesh: {
      peer_id: 'peer-3',
      handle: (method, handler) => void handlers.set(method, handler as RpcHandler),
      call: (member, _method, params) => {
        asked.push({ member, params });
        return Promise.resolve(answer);
      },
      isUp: (member) => up.has(member),
      setTopology: (topology) => void topologies.push(topology),
      setPeers: (peers) => void set.push(peers),
    },
    state,
    remembered: [peer(1), peer(3)],
    member: 3,
    status: () => seen,
    ownNumber: (member) => void numbers.push(member),
  } as PeerDirectoryDeps;
  const answers = (next: unknown) => {
    answer = next;
  };
  return { env, handlers, asked, numbers, seen, set, deps, answers, state, up, topologies };
}

test('whoever hears a leader asks nobody; whoever hears none asks its peers in turn, with what it has', async () => {
  const { env, deps, asked, seen, state } = fakes();
  seen.leader = 2;
  const who = createPeerDirectory(deps);
  await env.advance(5_000);
  assert.deepEqual(asked, []);
  seen.leader = 0;
  await env.advance(1_000);
  assert.deepEqual(asked, [], 'an election may be under way');
  await env.advance(3_000);
  assert.deepEqual(
    asked,
    [1, 2, 1].map((member) => ({ member, params: { index: state.index } })),
  );
  who.stop();
  await env.advance(5_000);
  assert.equal(asked.length, 3);
  assert.equal(env.timers, 0);
});

test('a host without a leader rarely dials for its question, unless nobody is connected', async () => {
  const { env, deps, asked, up } = fakes();
  up.delete(2);
  createPeerDirectory(deps);
  await env.advance(61_000);
  assert.equal(asked.filter(({ member }) => member === 2).length, 2);
  up.clear();
  asked.length = 0;
  await env.advance(2_000);
  assert.deepEqual(asked.map(({ member }) => member).sort(), [1, 2]);
});

test('the mesh is full below feature level 3, and both halves of a joint configuration count as voters', () => {
  const { deps, state, topologies } = fakes();
  let feature_level = 2;
  const get = (() => ({ feature_level })) as unknown as StateView['get'];
  const directory = createPeerDirectory({
    ...deps,
    state: { index: 1, list: (table) => state.list(table), get },
  });
  directory.setConfiguration({
    voters: [1],
    voters_outgoing: [2],
    learners: [3],
    learners_next: [],
    auto_leave: true,
  });
  assert.deepEqual(topologies.at(-1), { kind: 'full' });
  feature_level = 3;
  directory.clusterChanged();
  assert.deepEqual(topologies.at(-1), { kind: 'sparse', voters: [1, 2], timeout_factor: 1 });
});

test('a faulty member asks, whoever leads', async () => {
  const { env, deps, asked, seen } = fakes();
  Object.assign(seen, { leader: 1, faulty: [{ id: 3, reason: 'a bit' }] });
  createPeerDirectory(deps);
  await env.advance(2_000);
  assert.equal(asked.length, 2);
});

test('a later list counts until the own state is as far; the leader under a new number is known by it', async () => {
  const state = stateWith(...three_nodes);
  const fake = fakes(state);
  const { env, deps, set, numbers } = fake;
  const who = createPeerDirectory(deps);
  assert.deepEqual(members(set.at(-1)!), [
    [1, 'peer-1'],
    [2, 'peer-2'],
    [3, 'peer-3'],
  ]);
  fake.answers({ index: state.index + 1, peers: [peer(4, 1), peer(2), peer(3)] });
  await env.advance(2_000);
  const later = [
    [4, 'peer-1'],
    [2, 'peer-2'],
    [3, 'peer-3'],
  ];
  assert.deepEqual(members(set.at(-1)!), later);
  assert.deepEqual(members(who.peers()), later);
  assert.deepEqual(numbers, [3]);
  fake.answers({ index: state.index, peers: [peer(1), peer(3)] });
  await env.advance(1_000);
  assert.deepEqual(members(who.peers()), later, 'an earlier one is not taken');
  assert.deepEqual(accept(state, { type: 'node-renew', time: 1, uuid: 'node-2', if_member: 2 }), 4);
  who.wake();
  assert.deepEqual(members(set.at(-1)!), [
    [1, 'peer-1'],
    [4, 'peer-2'],
    [3, 'peer-3'],
  ]);
});

test('a list without this host, and one that is none, change nothing', async () => {
  const fake = fakes();
  const { env, deps, set, numbers, state } = fake;
  createPeerDirectory(deps);
  for (const answer of [
    { index: state.index + 9, peers: [peer(1), peer(2)] },
    { index: state.index + 9, peers: [{ member: 0, peer_id: '', addresses: [] }] },
    { index: state.index + 9, peers: null },
    'no',
  ]) {
    fake.answers(answer);
    await env.advance(2_000);
  }
  assert.deepEqual([set.length, numbers], [1, []]);
});

test('its own new number is handed on', async () => {
  const fake = fakes();
  createPeerDirectory(fake.deps);
  fake.answers({ index: fake.state.index + 1, peers: [peer(1), peer(2), peer(7, 3)] });
  await fake.env.advance(2_000);
  assert.deepEqual(fake.numbers, [7]);
});

test('before the first entry the peers are those of the file; others are answered with the nodes of the state', async () => {
  const empty = fakes(stateWith());
  assert.deepEqual(members(createPeerDirectory(empty.deps).peers()), [
    [1, 'peer-1'],
    [3, 'peer-3'],
  ]);
  const { deps, handlers, state } = fakes();
  createPeerDirectory(deps);
  const ask = (index: number) => handlers.get('member.peers')!(2, { index }, no_client);
  const answer = (await ask(0)) as { index: number; peers: MeshPeer[] };
  assert.equal(answer.index, state.index);
  assert.deepEqual(members(answer.peers), [
    [1, 'peer-1'],
    [2, 'peer-2'],
    [3, 'peer-3'],
  ]);
  assert.deepEqual(await ask(state.index), { index: state.index, peers: null });
});

test('a joiner keeps the peers that it was told of until its state has reached its own join', () => {
  const { deps } = fakes();
  const remembered = [1, 2, 3, 4].map((member) => peer(member));
  const numbersFor = (member: number) =>
    createPeerDirectory({ ...deps, remembered, member })
      .peers()
      .map((one) => one.member);
  assert.deepEqual(numbersFor(5), [1, 2, 3, 4]);
  assert.deepEqual(numbersFor(3), [1, 2, 3]);
});

test('a node disconnects for a time, unless it leads or misses a voter', async () => {
  const { env, deps, set, seen, up } = fakes();
  const directory = createPeerDirectory(deps);
  directory.setConfiguration({ voters: [1, 2, 3], voters_outgoing: [] });
  seen.leader = 3;
  assert.match(directory.disconnect(1_000), /leader/);
  seen.leader = 1;
  up.delete(2);
  assert.match(directory.disconnect(1_000), /every voter/);
  up.add(2);
  assert.equal(directory.disconnect(1_000), null);
  directory.wake();
  assert.deepEqual(members(set.at(-1)), [[3, 'peer-3']]);
  await env.advance(1_000);
  assert.equal(set.at(-1).length, 3);
});
