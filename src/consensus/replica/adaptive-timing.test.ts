import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configurationOf } from '../core/configuration.ts';
import { bytes, Cluster, election_ms } from '../testing/replicas.ts';
import { decodeFrame } from '../wire.ts';

async function group(adaptive: boolean) {
  const cluster = await Cluster.of(3);
  await cluster.found(4, configurationOf([]));
  await cluster.wait(cluster.replica(1).changeMembers([{ type: 'add-learner', id: 4 }]));
  cluster.adaptive = adaptive;
  await cluster.clock.run(3_000);
  const frames: ReturnType<typeof decodeFrame>[] = [];
  cluster.network.filter = (_from, _to, frame) => frames.push(decodeFrame(frame)) > 0;
  const heartbeats = (to: number) => frames.filter((one) => one.type === 'heartbeat' && one.to === to).length;
  return { cluster, frames, heartbeats };
}

const successor = (cluster: Cluster) =>
  [2, 3].map((id) => cluster.replica(id).status()).find(({ established }) => established);

test('an unreachable leader is replaced early, and its successor knows its last quorum', async () => {
  const { cluster } = await group(true);
  const cut_ms = cluster.clock.now_ms();
  cluster.network.isolate(1);
  await cluster.clock.run(650);
  const { quorum_at_ms = 0, rely_until_ms = 0 } = successor(cluster)?.predecessors ?? {};
  const last_round_ms = cluster.replica(1).status().quorum_at_ms;
  assert.ok(last_round_ms > 0 && quorum_at_ms >= last_round_ms && quorum_at_ms < cut_ms + 150);
  assert.ok(rely_until_ms >= last_round_ms + election_ms && rely_until_ms < cut_ms + election_ms + 150);
});

test('the successor of a leader whose connections closed does not wait for that leader', async () => {
  const { cluster } = await group(true);
  cluster.network.leave(1);
  await cluster.clock.run(100);
  assert.equal(successor(cluster)?.predecessors?.rely_until_ms, 0);
});

test('a silent leader whose host is reachable gets the whole election timeout', async () => {
  const { cluster } = await group(true);
  cluster.network.filter = (from) => from !== 1;
  await cluster.clock.run(election_ms - 300);
  assert.deepEqual(
    [2, 3].map((id) => cluster.replica(id).status().leader),
    [1, 1],
  );
  await cluster.clock.run(2 * election_ms);
  assert.ok(successor(cluster));
});

test('without adaptive timing, elections are not early and votes have no extra fields', async () => {
  const { cluster, frames } = await group(false);
  cluster.network.isolate(1);
  await cluster.clock.run(election_ms - 300);
  assert.equal(successor(cluster), undefined);
  await cluster.clock.run(2 * election_ms);
  assert.equal(successor(cluster)?.predecessors?.rely_until_ms, 0);
  assert.ok(frames.some(({ type }) => type === 'vote-reply'));
  assert.ok(frames.every((frame) => !('silence' in frame) && !('asks_silence' in frame)));
});

test('a learner gets fewer heartbeats while the group is idle, and all after a commit', async () => {
  const { cluster, frames, heartbeats } = await group(true);
  let changes = 0;
  cluster.replica(4).on('role', () => changes++);
  await cluster.clock.run(30_000);
  assert.deepEqual([heartbeats(2), heartbeats(4), changes], [150, 30, 0]);
  assert.ok(
    cluster
      .replica(1)
      .progress()
      .every(({ active }) => active),
  );
  await cluster.wait(cluster.replica(1).propose(bytes('x')));
  frames.length = 0;
  await cluster.clock.run(1_000);
  assert.ok(heartbeats(4) >= 5);
});
