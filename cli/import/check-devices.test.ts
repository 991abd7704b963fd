import assert from 'node:assert/strict';
import { test } from 'node:test';
import { because } from '../../src/errors/error-info.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { checkPlan } from './check-cluster.ts';
import { checkDevices } from './check-devices.ts';
import { planDevices } from './device-map.ts';

const card = (node, address, more = {}) => ({
  node,
  address,
  id: '10de:27b8',
  pool: 'l4',
  instance: null,
  problem: null,
  ...more,
});

function check(cards, target, { pool = {}, op = {}, through = checkDevices } = {}) {
  const devices = cards.filter((one) => one.pool).map(({ node, address }) => `${node}:${address}`);
  const session = {
    query: async () => [{ name: 'l4', kind: 'pci', tied: false, devices, inst_list: [], ...pool }],
    call: async (_method, { nodes }) => ({
      devices: cards.filter(({ node }) => nodes.length === 0 || nodes.includes(node)),
    }),
  };
  const source = { key: 'hostpci0', kind: 'pci', name: '0000:41:00', settings: [] };
  const plan = {
    op: { instance_name: 'ml1', ...op },
    devices: planDevices([source], [`hostpci0=${target}`], 7),
  };
  return through(session, plan, {});
}

test('the pool must exist, be of the right kind, and have a free device on the chosen node', async () => {
  const cards = [card('n1', '0000:01:00.0', { instance: 'other' }), card('n2.example.org', '0000:01:00.0')];
  await check(cards, 'l4');
  await check(cards, 'l4', { op: { pnode: 'n2' } });
  await assert.rejects(
    check(cards, 'l4', { op: { pnode: 'n1' } }),
    /1 free device of pool l4 .*instance other has it/,
  );
  await assert.rejects(check(cards, 't4', { through: checkPlan }), /there is no device pool t4/);
  await assert.rejects(check(cards, 'l4', { pool: { kind: 'usb' } }), /holds USB devices/);
});

test('the import does not choose between tied devices, and a named one must be free', async () => {
  const cards = [
    card('n1', '0000:01:00.0'),
    card('n1', '0000:02:00.0'),
    card('n2', '0000:03:00.0', { instance: 'nas' }),
  ];
  const tied = { pool: { tied: true } };
  await assert.rejects(check(cards, 'l4', tied), /use --device-map hostpci0=l4:NODE:ADDRESS/);
  await check(cards.slice(1), 'l4', tied);
  for (const address of ['n1:0000:02:00.0', 'n1:02:00.0', '0000:02:00.0', '02:00.0'])
    await check(cards, `l4:${address}`, tied);
  for (const address of ['n2:0000:03:00.0', 'n2:0000:02:00.0'])
    await assert.rejects(check(cards, `l4:${address}`, tied), /is not a free device of pool l4/);
});

test('a device that the source guest still has on a node gets the steps for that case', async () => {
  const busy = { problem: 'another process has it open' };
  await assert.rejects(check([card('n1', '0000:41:00.0', { ...busy, pool: null })], 't4'), {
    hint: /hostpci0=none -n n1 and without --start, then add n1:0000:41:00\.0 to the pool, then run .*pool=t4 ml1$/,
  });
  await assert.rejects(check([card('n1', '0000:41:00.0', busy)], 'l4'), {
    message: /another process has it open/,
    hint: /without --start, then run skein instance modify --device add:pool=l4 ml1$/,
  });
});

test('a user who may not list devices leaves the check to the cluster', async () => {
  const failing = (error) => ({
    through: (_session, plan) => checkDevices({ query: () => Promise.reject(error) }, plan),
  });
  await check(
    [],
    'l4',
    failing(new ApiCallError('refused', 'forbidden', '', because('right-missing', { right: 'node:read' }))),
  );
  await assert.rejects(check([], 'l4', failing(new Error('timeout'))), /timeout/);
});
