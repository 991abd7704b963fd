import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Usage } from '../../../src/node/services/api/api-types.ts';
import { instance_series, node_series } from '../../../src/node/services/monitor/usage-types.ts';
import { runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { topLines } from './top-screen.ts';

const unknown = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, null]));
const node = (name: string) => ({ ...unknown(node_series), name, cpus: 4, cpu_ratio: 0.25 });
const guest = (name: string, on: string, figures = {}) => ({
  ...unknown(instance_series),
  name,
  node: on,
  ...figures,
});
const usage = {
  time: 0,
  unreachable: ['n3'],
  nodes: [node('n1'), node('n2')],
  instances: [
    guest('db', 'n1', {
      cpu_cores: 0.5,
      disk_write_bytes_per_s: 1_536,
      disk_writes_per_s: 2,
      disk_write_latency_s: 0.004,
    }),
    guest('web', 'n2', { cpu_cores: 1.5, memory_used_bytes: 2 ** 29, memory_total_bytes: 2 ** 31 }),
  ],
} as unknown as Usage;

test('in a pipe, top prints the tables once, sorted, and names the nodes that did not answer', async (t) => {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  agent.handle('usage', () => usage);
  const top = (...args: string[]) => runCli(agent.socket, ['top', ...args]);
  assert.deepEqual((await top()).out.split('\n'), [
    'Node CPUs CPU IOWait Load Memory Read/s Write/s In/s Out/s',
    'n1      4 25%      -    -    -/-      -       -    -     -',
    'n2      4 25%      -    -    -/-      -       -    -     -',
    'No answer from n3',
    '',
    'Instance Node Cores CPU Steal    Memory Read/s Write/s In/s Out/s Latency',
    'web      n2    1.50   -     - 512M/2.0G      -       -    -     -       -',
    'db       n1    0.50   -     -       -/-      -    1.5K    -     -   4.0ms',
    '',
  ]);
  const names = async (...args: string[]) =>
    (JSON.parse((await top('--json', ...args)).out) as Usage).instances.map(({ name }) => name);
  assert.deepEqual(await names('--sort', 'disk'), ['db', 'web']);
  assert.deepEqual(await names('--node', 'n2'), ['web']);
  assert.equal((await top('--node', 'n9')).status, 2);
});

test('a large cluster fits the screen', () => {
  const many = (rows: readonly object[]) => Array(100).fill(rows).flat();
  const lines = topLines({ ...usage, nodes: many(usage.nodes), instances: many(usage.instances) }, 21);
  assert.equal(lines.length, 21);
  assert.deepEqual(
    lines.filter((line) => line.endsWith('more')),
    ['and 194 more', 'and 191 more'],
  );
});
