/**
 * Tests permanent connections and connections on demand, in virtual time. Member 1 is the only voter unless a
 * test says otherwise.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mesh_limits } from './limits.ts';
import type { MeshCore } from './mesh-core.ts';
import type { Topology } from './standing-links.ts';
import { createMemoryNetwork } from './testing/memory-mesh.ts';
import { VirtualTime } from './testing/virtual-time.ts';

const { idle_close_ms } = mesh_limits;
const sparse: Topology = { kind: 'sparse', voters: [1] };
const idOf = (member: number): string => `p${String(member).padStart(2, '0')}`;

async function makeCluster(size = 10) {
  const time = new VirtualTime();
  const seen = { packets: 0, downs: [] as string[], handshakes: 0, failed_dials: 0 };
  const network = createMemoryNetwork(time.env, () => {
    seen.packets += 1;
    return 0.1 + time.env.random();
  });
  const members = Array.from({ length: size }, (_, at) => at + 1);
  const peers = members.map((member) => ({
    member,
    peer_id: idOf(member),
    addresses: [`/memory/${idOf(member)}`],
  }));
  const meshes = new Map<number, MeshCore>();
  const log = (_level: string, message: string): void => {
    if (message === 'dial failed') seen.failed_dials += 1;
  };
  function start(member: number, generation = 1): void {
    const env = { ...time.env, log };
    const mesh = network.createMesh({ peer_id: idOf(member), self_member: member, generation, env });
    const inbound = mesh.inbound.bind(mesh);
    mesh.inbound = (connection) => {
      seen.handshakes += 1;
      inbound(connection);
    };
    mesh.onPeer((peer, up) => void (up || seen.downs.push(`${member}>${peer}`)));
    for (const method of ['from', 'usage.latest']) mesh.handle(method, async (from) => from);
    mesh.setTopology(sparse);
    mesh.setPeers(peers);
    meshes.set(member, mesh);
  }
  const at = (member: number): MeshCore => meshes.get(member)!;
  /** Resolves with the answer, or with the code of the error. */
  const call = (from: number, to: number, method = 'from', timeout_ms = 10_000): Promise<unknown> =>
    at(from)
      .call(to, method, null, { timeout_ms })
      .catch((error: { code: string }) => error.code);
  async function after<T>(duration_ms: number, outcome: Promise<T>): Promise<T | 'pending'> {
    await time.run(duration_ms);
    return Promise.race([outcome, Promise.resolve('pending' as const)]);
  }
  async function powerOff(member: number): Promise<void> {
    network.kill(idOf(member), { silent: true });
    await at(member).close();
  }
  const linksOf = (member: number): number[] => members.filter((other) => at(member).isUp(other));
  for (const member of members) start(member);
  await time.run(5000);
  return { time, network, seen, members, at, start, call, after, powerOff, linksOf };
}

test('a non-voter is connected to the voters and its neighbours, with one handshake for each link', async () => {
  const { members, at, linksOf, seen } = await makeCluster();
  assert.deepEqual(linksOf(1), members.slice(1));
  assert.deepEqual(linksOf(6), [1, 4, 5, 7, 8]);
  assert.deepEqual(linksOf(10), [1, 2, 8, 9]);
  const links = members.reduce((sum, member) => sum + at(member).connectionCount(), 0) / 2;
  assert.ok(seen.handshakes <= links + 1, `${seen.handshakes} handshakes for ${links} links`);
});

test('an idle standing link carries one ping a minute, and still notices a dead host', async () => {
  const { time, seen, powerOff, at } = await makeCluster(2);
  seen.packets = 0;
  await time.run(600_000);
  assert.ok(seen.packets <= 22, `${seen.packets} packets`);
  await powerOff(1);
  await time.run(80_000);
  assert.ok(!at(2).isUp(1));
});

test('silence is noticed within seconds after something was sent, and between voters', async () => {
  const { time, powerOff, at, seen } = await makeCluster(4);
  for (const member of [1, 2]) at(member).setTopology({ kind: 'sparse', voters: [1, 2] });
  await powerOff(1);
  seen.downs.length = 0;
  at(3).raft.send(1, Uint8Array.of(1));
  await time.run(mesh_limits.silence_ms + 100);
  assert.deepEqual(seen.downs.sort(), ['2>1', '3>1']);
});

test('a link on demand closes when it is idle, and nobody is reported down', async () => {
  const { time, call, after, at, seen, network } = await makeCluster();
  assert.equal(await after(100, call(8, 3)), 8);
  assert.ok(at(3).isUp(8));
  await time.run(idle_close_ms + 100);
  assert.equal(network.connections(idOf(3), idOf(8)), 0);
  assert.deepEqual(seen.downs, []);
});

test('no call is lost while both ends dial, or while the link is being closed', async () => {
  const { time, call, after, seen, at } = await makeCluster();
  for (let offset_ms = -6; offset_ms <= 6; offset_ms += 0.25) {
    const [first, second] = offset_ms < 0 ? [3, 8] : [8, 3];
    const early = call(first, second);
    await time.run(Math.abs(offset_ms));
    assert.deepEqual(await after(50, Promise.all([early, call(second, first)])), [first, second]);
    for (const [from, to] of [
      [3, 8],
      [8, 3],
    ] as const) {
      at(3).raft.send(8, Uint8Array.of(1));
      await time.run(idle_close_ms + 1 + offset_ms / 3);
      assert.equal(await after(50, call(from, to)), from);
    }
    await time.run(idle_close_ms + 100);
    assert.ok(!at(3).isUp(8));
  }
  assert.deepEqual(seen.downs, []);
});

test('a long call and a silent byte stream keep their links open', async () => {
  const { time, call, after, at, linksOf } = await makeCluster();
  at(8).handle('slow', () => new Promise((resolve) => time.env.after(60_000, () => resolve('done'))));
  at(7).handleStream('console', () => undefined);
  const opening = at(3).openStream(7, 'console', null, 1000);
  assert.equal(await after(61_000, call(3, 8, 'slow', 70_000)), 'done');
  assert.ok(at(3).isUp(7));
  (await opening).close();
  await time.run(idle_close_ms + 5000);
  assert.deepEqual(linksOf(3), [1, 2, 4, 5]);
});

test('a call that was never sent fails as unreachable: at its timeout, or at once if the link is known to be down', async () => {
  const { time, call, after, powerOff } = await makeCluster();
  await powerOff(8);
  assert.equal(await after(501, call(3, 8, 'from', 500)), 'unreachable');
  assert.equal(await after(mesh_limits.dial_timeout_ms, call(3, 8)), 'unreachable');
  await time.run(80_000);
  assert.equal(await after(0, call(1, 8)), 'unreachable');
});

test('a link that only one end takes for standing stays open, and closes when they agree', async () => {
  const { time, at, seen } = await makeCluster();
  seen.handshakes = 0;
  at(8).setTopology({ kind: 'sparse', voters: [1, 3] });
  await time.run(120_000);
  assert.deepEqual([at(3).isUp(8), seen.handshakes], [true, 1]);
  at(8).setTopology(sparse);
  await time.run(idle_close_ms + 100);
  assert.deepEqual([at(3).isUp(8), seen.downs], [false, []]);
});

test('the level can be lowered and raised, and a host that missed the change is still reached', async () => {
  const { time, members, at, linksOf, seen, call, after } = await makeCluster();
  for (const member of members) if (member !== 3) at(member).setTopology({ kind: 'full' });
  await time.run(3000);
  for (const member of members) assert.equal(linksOf(member).length, 9, `member ${member}`);
  assert.equal(await after(60_000, call(8, 3)), 8);
  for (const member of members) at(member).setTopology(sparse);
  await time.run(idle_close_ms + 100);
  assert.deepEqual([linksOf(6), seen.downs], [[1, 4, 5, 7, 8], []]);
});

test('a dead host is dialled rarely, and its next life replaces stale connections at once', async () => {
  const { time, seen, powerOff, start, linksOf, call, after } = await makeCluster();
  await powerOff(6);
  await time.run(600_000);
  seen.failed_dials = 0;
  await time.run(600_000);
  assert.ok(seen.failed_dials >= 5 && seen.failed_dials <= 5 * 10, `${seen.failed_dials} dials`);
  start(6, 2);
  await time.run(500);
  assert.deepEqual(linksOf(6), [1, 4, 5, 7, 8]);
  await time.run(5000);
  await powerOff(6);
  start(6, 3);
  await time.run(500);
  assert.deepEqual(await after(50, Promise.all([call(4, 6), call(8, 6)])), [4, 8]);
});

test('a query to every node goes through a voter, and other methods cannot', async () => {
  const { call, after, at } = await makeCluster();
  assert.equal(await after(50, call(3, 8, 'usage.latest')), 1);
  assert.ok(!at(3).isUp(8));
  const request = { member: 8, method: 'from', params: null, timeout_ms: 1000 };
  await after(
    50,
    assert.rejects(at(3).call(1, 'mesh.forward', request, { timeout_ms: 1000 }), { code: 'invalid' }),
  );
});

test('a host dials a bounded number of nodes at a time, and dead ones do not hold up the rest', async () => {
  const { call, after, powerOff, members, seen, time } = await makeCluster(30);
  const dead = members.slice(5, 5 + mesh_limits.max_dials);
  for (const member of dead) await powerOff(member);
  seen.handshakes = 0;
  for (const member of dead) void call(3, member);
  const last = call(3, 25);
  await time.run(mesh_limits.young_dial_ms - 10);
  assert.equal(seen.handshakes, 0);
  assert.equal(await after(50, last), 3);
});
