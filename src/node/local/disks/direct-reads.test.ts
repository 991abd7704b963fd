import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { waitFor } from '../../../drivers/testing/wait-for.ts';
import { offerReads, openReads } from '../../../drivers/transfer/read-channel.ts';
import { serveDirectReads, withDirectReads } from './direct-reads.ts';

const data = randomBytes(3 << 20);

/** Node 2 serves `data` to node 1, over a real connection or through a fake mesh. */
function twoNodes(t, { open = openReads } = {}) {
  const channels = [];
  t.after(() => channels[0]?.close());
  const transfer = {
    channels: {
      offer: (_host, serve) => offerReads('127.0.0.1', serve),
      open: (address) => open(address).then((channel) => channels.push(channel) && channel),
    },
  };
  const logged = [];
  const env = { now_ms: () => 1, log: (_level, text) => logged.push(text) };
  const deps = { env, state: stateWith(...three_nodes), drivers: { transfer }, node_uuid: 'node-2' };
  const [handlers, by_mesh, callers] = [new Map(), [], new Set()];
  const handle = serveDirectReads(deps, { handle: (method, handler) => handlers.set(method, handler) });
  handle('disk.read', async (member, { offset, length }) => {
    callers.add(member);
    if (offset < 0) throw new Error('that disk is not being copied');
    // Later requests are answered sooner.
    await new Promise((resolve) => setTimeout(resolve, length > 1000 ? 5 : 0));
    return length === 0 ? null : data.subarray(offset, offset + length);
  });
  handle('node.verify', async () => data.subarray(0, 1));
  const ask = withDirectReads(deps, (_node, method, params) => {
    by_mesh.push(method);
    return handlers.get(method)(1, params);
  });
  const read = (offset, length) => ask('node-2', 'disk.read', { offset, length });
  async function warmUp() {
    for (let count = 0; count < 16; count++) await read(0, 1);
    await waitFor('the attempt to connect', 10_000, () => channels.length + logged.length > 0);
    by_mesh.length = 0;
  }
  return { read, warmUp, by_mesh, callers, channels, logged };
}

test('a long copy gets a connection of its own, and each request gets its own answer', async (t) => {
  const { read, warmUp, by_mesh, callers } = twoNodes(t);
  await warmUp();
  const ranges = [
    [0, 1 << 20],
    [7, 3],
    [9, 0],
    [1 << 20, 1 << 20],
    [5, 4],
  ];
  const answers = await Promise.all(ranges.map(([offset, length]) => read(offset, length)));
  const expected = ranges.map(([offset, length]) => (length ? data.subarray(offset, offset + length) : null));
  assert.deepEqual([answers, by_mesh, [...callers]], [expected, [], [1]]);
});

test('a request that fails, or whose connection breaks, is repeated through the mesh', async (t) => {
  const { read, warmUp, by_mesh, channels } = twoNodes(t);
  await warmUp();
  await assert.rejects(read(-1, 1), /not being copied/);
  const interrupted = read(0, 1 << 20);
  channels[0].close();
  assert.deepEqual(await interrupted, data.subarray(0, 1 << 20));
  assert.deepEqual(by_mesh, ['disk.read', 'disk.read']);
});

test('the connection serves only reads of disks', async (t) => {
  const { warmUp, channels } = twoNodes(t);
  await warmUp();
  assert.equal(await channels[0].read({ method: 'node.verify', params: {} }), undefined);
});

test('a reader without the key gets no connection, and its copy goes on through the mesh', async (t) => {
  const open = (address) => openReads({ ...address, key: randomBytes(32) });
  const { read, warmUp, by_mesh, logged } = twoNodes(t, { open });
  await warmUp();
  assert.match(logged.join(), /cannot open a direct connection/);
  assert.deepEqual([await read(3, 2), by_mesh], [data.subarray(3, 5), ['disk.read']]);
});
