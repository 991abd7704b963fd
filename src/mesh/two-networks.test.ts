/** Hosts with a primary and a secondary network, in virtual time. Members 1 and 2 vote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mesh_limits } from './limits.ts';
import type { MeshCore } from './mesh-core.ts';
import type { Arrival, MeshCluster, MeshNetwork, MeshPeer } from './mesh-types.ts';
import { first_generation } from './rpc/rpc-frame.ts';
import type { Topology } from './standing-links.ts';
import { createMemoryNetwork } from './testing/memory-mesh.ts';
import { VirtualTime } from './testing/virtual-time.ts';

const idOf = (member: number): string => `p${member}`;

interface Life {
  readonly name?: string;
  readonly generation?: number;
  /** Null simulates release 0.2.0, which sends no boot ID and uses only one network. */
  readonly boot_id?: string | null;
}

async function makeCluster(size = 3, topology: Topology = { kind: 'sparse', voters: [1, 2] }) {
  const time = new VirtualTime();
  const network = createMemoryNetwork(time.env, () => 0.1 + time.env.random());
  const members = Array.from({ length: size }, (_, at) => at + 1);
  const peers = members.map((member) => ({
    member,
    peer_id: idOf(member),
    addresses: [`/first/${idOf(member)}`],
    secondary_address: `/second/${idOf(member)}`,
  }));
  const meshes = new Map<string, MeshCore>();
  const downs: string[] = [];
  const arrivals: Arrival[] = [];
  const hostsOf = (boot_id: string): NonNullable<MeshCluster['hosts']> => ({
    own: () => ({ machine: { id: '', boot_id }, name: '', rightful_boot: 0 }),
    admit(arrival) {
      arrivals.push(arrival);
      const connected = arrival.connected?.claim ?? arrival.claim;
      return connected.machine.boot_id === arrival.claim.machine.boot_id ? 'admit' : 'refuse';
    },
  });
  function start(member: number, { name = idOf(member), generation = 1, boot_id = name }: Life = {}): void {
    const mesh = network.createMesh({
      peer_id: idOf(member),
      name,
      self_member: member,
      generation,
      addresses: [`/first/${name}`],
      secondary_address: `/second/${name}`,
      cluster: {
        own: () => first_generation,
        other: () => undefined,
        ...(boot_id && { hosts: hostsOf(boot_id) }),
      },
    });
    mesh.onPeer((peer, up) => void (up || downs.push(`${member}>${peer}`)));
    mesh.handle('name', async () => name);
    mesh.handle('slow', () => new Promise((resolve) => void time.env.after(20_000, () => resolve(name))));
    mesh.setTopology(topology);
    mesh.setPeers(boot_id === null ? peers.map(({ secondary_address: _, ...peer }) => peer) : peers);
    meshes.set(name, mesh);
  }
  const at = (member: number): MeshCore => meshes.get(idOf(member))!;
  /** Resolves with the answer, or with the code of the error. */
  const call = (from: number, to: number, method = 'name'): Promise<unknown> =>
    at(from)
      .call(to, method, null, { timeout_ms: 30_000 })
      .catch((error: { code: string }) => error.code);
  async function after(duration_ms: number, outcome: Promise<unknown>): Promise<unknown> {
    await time.run(duration_ms);
    return Promise.race([outcome, Promise.resolve('pending')]);
  }
  /**
   * Member 1 calls member 2 as often as a leader sends heartbeats. Returns the networks that it used, in
   * order.
   */
  async function talk(duration_ms: number): Promise<readonly (MeshNetwork | null)[]> {
    const used = [at(1).networksTo(2).in_use];
    for (let spent_ms = 0; spent_ms < duration_ms; spent_ms += 300) {
      await after(300, call(1, 2));
      const { in_use } = at(1).networksTo(2);
      if (in_use !== used.at(-1)) used.push(in_use);
    }
    return used;
  }
  function setFailed(which: MeshNetwork, is_failed: boolean): void {
    for (const member of members) network.setUnplugged(idOf(member), which, is_failed);
  }
  async function stop(member: number, silent: boolean): Promise<void> {
    network.kill(idOf(member), { silent });
    await at(member).close();
  }
  for (const member of members) start(member);
  await time.run(5000);
  return { time, network, peers, downs, arrivals, at, start, stop, call, after, talk, setFailed };
}

test('voters switch within a second, and are never reported down', async () => {
  const { at, downs, call, after, talk, setFailed } = await makeCluster();
  assert.deepEqual(await talk(3000), ['primary']);
  setFailed('primary', true);
  const in_flight = call(1, 2);
  assert.deepEqual(await talk(900), ['primary', 'secondary']);
  assert.equal(at(2).networksTo(1).in_use, 'secondary', 'the peer follows without a test of its own');
  assert.equal(await after(1000, in_flight), 'broken');
  assert.deepEqual(await talk(30_000), ['secondary']);
  assert.deepEqual([at(1).networksTo(2).primary, at(1).networksTo(2).secondary], [false, true]);
  assert.deepEqual(downs, []);
});

test('a non-voter switches within two seconds', async () => {
  const { call, after, setFailed } = await makeCluster();
  setFailed('primary', true);
  await after(1600, call(3, 1));
  assert.equal(await after(10, call(3, 1)), 'p1');
});

test('the first call on an idle link is not sent into the failed network', async () => {
  const { time, call, after, setFailed } = await makeCluster(4);
  setFailed('primary', true);
  await time.run(3000);
  assert.equal(await after(400, call(3, 4)), 'p4');
});

test('the loss of the unused network breaks no call, and a test finds it', async () => {
  const { time, at, downs, call, after, setFailed } = await makeCluster();
  const slow = call(3, 1, 'slow');
  setFailed('secondary', true);
  at(3).testNetworks(1);
  await time.run(2000);
  assert.deepEqual(at(3).networksTo(1), {
    primary: true,
    secondary: false,
    in_use: 'primary',
    has_secondary_worked: true,
  });
  assert.equal(await after(20_000, slow), 'p1');
  assert.deepEqual(downs, []);
});

test('the return to the primary network breaks no call, and takes longer after each relapse', async () => {
  const { call, talk, setFailed } = await makeCluster();
  setFailed('primary', true);
  await talk(9000);
  setFailed('primary', false);
  const slow = call(1, 2, 'slow');
  assert.deepEqual(await talk(mesh_limits.return_min_ms - 1000), ['secondary']);
  assert.deepEqual(await talk(12_000), ['secondary', 'primary']);
  assert.equal(await slow, 'p2');
  setFailed('primary', true);
  await talk(9000);
  setFailed('primary', false);
  assert.deepEqual(await talk(2 * mesh_limits.return_min_ms - 1000), ['secondary']);
  assert.deepEqual(await talk(9000), ['secondary', 'primary']);
});

test('the primary network is used at once if the secondary one fails before the return', async () => {
  const { downs, talk, setFailed } = await makeCluster();
  setFailed('primary', true);
  await talk(3000);
  setFailed('primary', false);
  await talk(4500);
  setFailed('secondary', true);
  assert.deepEqual(await talk(1200), ['secondary', 'primary']);
  assert.deepEqual(downs, []);
});

test('a peer that is silent on both networks causes no switch, and is down after the usual time', async () => {
  const { network, at, talk, stop } = await makeCluster();
  network.cut('p1', 'p2', 'both');
  await talk(3000);
  network.healAll();
  assert.deepEqual(await talk(3000), ['primary']);
  await stop(2, true);
  await talk(mesh_limits.silence_ms + 1200);
  assert.equal(at(1).isUp(2), false);
});

test('an agent that starts, and a link on demand, connect while the primary network is down', async () => {
  const { time, at, start, stop, call, after, setFailed } = await makeCluster(9);
  setFailed('primary', true);
  assert.equal(at(3).isStanding(7), false);
  assert.equal(await after(400, call(3, 7)), 'p7');
  await stop(2, false);
  start(2, { generation: 2 });
  await time.run(1000);
  assert.equal(await after(10, call(1, 2)), 'p2');
  await time.run(2 * mesh_limits.idle_close_ms);
  assert.equal(at(3).isUp(7), false);
});

test('a copy is refused on one network while its original is connected on the other', async () => {
  const { time, network, arrivals, start, call, after } = await makeCluster();
  network.setUnplugged('p2', 'primary', true);
  await time.run(8000);
  start(2, { name: 'copy', generation: 2 });
  await time.run(8000);
  assert.equal(await after(10, call(1, 2)), 'p2');
  const of_copy = arrivals.filter(({ claim }) => claim.machine.boot_id === 'copy');
  assert.ok(of_copy.some(({ address }) => address === '/first/copy'));
  assert.ok(arrivals.every(({ address, is_dialled }) => !is_dialled || address.startsWith('/first/')));
});

test('a connection to a former primary address moves when that becomes the secondary address', async () => {
  const { time, at, peers, downs, talk, setFailed } = await makeCluster(2);
  const setPeers = async (list: readonly MeshPeer[]): Promise<void> => {
    for (const member of [1, 2]) at(member).setPeers(list);
    await time.run(20_000);
  };
  setFailed('primary', true);
  await setPeers(
    peers.map(({ secondary_address, ...peer }) => ({ ...peer, addresses: [secondary_address] })),
  );
  setFailed('primary', false);
  await setPeers(peers);
  downs.length = 0;
  setFailed('secondary', true);
  assert.deepEqual(await talk(10_000), ['primary']);
  assert.deepEqual(downs, []);
});

test('release 0.2.0 and a full mesh get one connection', async () => {
  const { time, network, at, start, stop } = await makeCluster();
  await stop(2, false);
  start(2, { generation: 2, boot_id: null });
  await time.run(20_000);
  assert.equal(at(1).networksTo(2).secondary, null);
  assert.equal(network.connections('p1', 'p2'), 1);
  await stop(2, false);
  start(2, { generation: 3 });
  await time.run(5000);
  assert.equal(at(1).networksTo(2).secondary, true);
  const full = await makeCluster(2, { kind: 'full' });
  assert.equal(full.network.connections('p1', 'p2'), 1);
});
