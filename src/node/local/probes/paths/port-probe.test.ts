import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { Instance, Node } from '../../../../config/model.ts';
import { createPortDriver } from '../../../../drivers/paths/port-driver.ts';
import type { ConnectResult, PortDriver } from '../../../../drivers/paths/types.ts';
import { aCluster, aDisk, aNode, anInstance, sceneState } from '../../../../ops/testing/placement-state.ts';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import type { PathWorld } from './path-world.ts';
import { choosePeers, ringAfter } from './peers.ts';
import { createPortProbe } from './port-probe.ts';

const host = `127.91.${process.pid % 250}.2`;

async function serve(t: TestContext, port = 0): Promise<{ port: number; connections: number }> {
  const server = createServer().listen(port, host);
  t.after(() => server.close());
  await once(server, 'listening');
  const seen = { port: (server.address() as AddressInfo).port, connections: 0 };
  server.on('connection', (socket) => {
    seen.connections += 1;
    socket.destroy();
  });
  return seen;
}

/** n1 probes n2 through real sockets, except for the ports in `firewall`. */
async function twoNodes(t: TestContext, changes: Partial<Node> = {}, instances: readonly Instance[] = []) {
  const [agent] = await Promise.all([serve(t), serve(t, 1821)]);
  // This range is below the ephemeral ports, so the agent's port is never a part of it.
  const migration_port = 21_102;
  const addresses = { primary_ip: host, secondary_ip: host, addresses: [`/ip4/${host}/tcp/${agent.port}`] };
  const mirror = { nodes: ['u-n1', 'u-n2'], in_sync: ['u-n1'], epoch: 1, since: 1 };
  const state = sceneState({
    cluster: aCluster({ enabled_hypervisors: ['kvm'], hvparams: { kvm: { migration_port } } }),
    nodes: [aNode('n1', { member: 1 }), aNode('n2', { member: 2, ...addresses, ...changes })],
    disks: [
      { ...aDisk('a', 'web', 1), dev_type: 'mirror', mirror },
      { ...aDisk('b', 'db', 1), dev_type: 'drbd', mirror, logical_id: ['u-n1', 'u-n2', 11_000, 1, 1, ''] },
    ],
    instances,
  });
  const handlers = new Map<string, (from: number, params: unknown) => unknown>();
  const firewall = new Map<number, ConnectResult>();
  const real = createPortDriver();
  t.after(real.close);
  const ports: PortDriver = {
    ...real,
    connect: async (to, ms) => firewall.get(to.port) ?? real.connect(to, ms),
  };
  const [probe] = ['u-n1', 'u-n2'].map((node_uuid) =>
    createPortProbe({
      state,
      node_uuid,
      env: createTestEnv(),
      drivers: { paths: { ports }, keeper: { list: async () => [] } },
      mesh: {
        isUp: () => true,
        networksTo: () => ({ secondary: null }),
        handle: handlers.set.bind(handlers),
      },
      ask: async (_node: string, method: string, params: unknown) => handlers.get(method)!(1, params),
    } as unknown as PathWorld),
  );
  const run = async (): Promise<string> => (await probe!.run(false)).map(({ id }) => id).join();
  return { agent, migration_port, handlers, firewall, run };
}

test('open ports and a disk gate that is not running are no problem', async (t) => {
  assert.equal(await (await twoNodes(t)).run(), '');
});

test('a firewall that drops or rejects is reported until it is opened', async (t) => {
  const { agent, migration_port, firewall, run } = await twoNodes(t);
  const ports = [
    [agent.port, 'agent'],
    [1821, 'keeper'],
    [migration_port, 'migration'],
    [migration_port + 64, 'migration'],
    [14_999, 'drbd-range'],
  ] as const;
  for (const [port, service] of ports)
    for (const result of ['timeout', 'refused'] as const) {
      firewall.set(port, result);
      assert.equal(await run(), `${service}-port/n2`);
      firewall.clear();
      assert.equal(await run(), '');
    }
  firewall.set(agent.port + 2, 'timeout');
  assert.equal(await run(), 'mirror-port/n2');
});

test('a peer that does not answer, or is of an older release, confirms no problem', async (t) => {
  const { agent, firewall, handlers, run } = await twoNodes(t);
  firewall.set(agent.port, 'timeout');
  assert.equal(await run(), 'agent-port/n2');
  handlers.clear();
  assert.equal(await run(), '');
});

test('a peer that is lost is not probed', async (t) => {
  const { agent, run } = await twoNodes(t, { health: 'lost' });
  await run();
  assert.equal(agent.connections, 0);
});

test('a port on which a migration waits gets no connection', async (t) => {
  const { migration_port, run } = await twoNodes(t);
  const qemu = await serve(t, migration_port);
  assert.equal(await run(), '');
  assert.equal(qemu.connections, 0);
});

test('the target of a migration holds no migration port', async (t) => {
  const migration = { node: 'u-n2' } as NonNullable<Instance['migration']>;
  const { handlers } = await twoNodes(t, {}, [anInstance('web', 'n1', { migration })]);
  assert.deepEqual(await handlers.get('paths.hold')!(1, { service: 'migration' }), []);
});

test('every node is probed in each round, and every pair in time', () => {
  const nodes = Array.from({ length: 40 }, (_, at) => aNode(`n${at}`, { member: at + 1 }));
  const chosen = (self: Node, number: number): readonly Node[] =>
    choosePeers(ringAfter(self, nodes), 1, { number, failing: new Set(), isAffordable: () => true });
  assert.equal(chosen(nodes[0]!, 7).length, 2);
  assert.equal(new Set(nodes.flatMap((self) => chosen(self, 7))).size, 40);
  assert.equal(new Set(nodes.flatMap((_, number) => chosen(nodes[0]!, number))).size, 39);
});
