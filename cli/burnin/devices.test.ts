import assert from 'node:assert/strict';
import { test } from 'node:test';
import { needDevicePools, testDevicePools } from './devices.ts';
import { TestGuest } from './test-guest.ts';

const site = { cluster: { hvparams: { kvm: { kvm_extra: '-no-hpet' } } } };
const routes = ['n1', 'n2'].map((home) => ({ template: 'sharedfile', group: 'a', home, next: null }));
const card = (node, address, more = {}) => ({
  node,
  address,
  id: '10de:27b8',
  instance: null,
  problem: null,
  ...more,
});

/** Runs the steps against a model of hosts that lend their first idle devices. */
async function burnIn(t, cards, { pool = {}, users = [], seen = (ids) => ids, onRemove = () => null } = {}) {
  const devices = cards.map(({ node, address }) => `${node}:${address}`);
  const pools = [
    { name: 'l4', kind: 'pci', tied: false, devices, inst_list: users.map(({ name }) => name), ...pool },
  ];
  const [ops, results] = [[], []];
  let guest = {};
  const held = () => cards.filter(({ instance }) => instance === guest.name);
  function lend(node) {
    for (const one of held()) one.instance = null;
    const idle = cards.filter((one) => one.node === node && !one.instance && !one.problem);
    for (const one of idle.slice(0, guest.count)) one.instance = guest.name;
    guest.node = node;
  }
  const session = {
    query: async (resource) => (resource === 'device_pool' ? pools : users),
    call: async (_method, { nodes }) => ({ devices: cards.filter(({ node }) => nodes.includes(node)) }),
  };
  const client = {
    status: async () => ({ record: 0, boot_record: 0 }),
    setMark: async () => null,
    passedIds: async () => seen(held().map(({ id }) => id)),
    countUsb: async () => seen(held()).length,
  };
  t.mock.method(TestGuest.prototype, 'askOnce', (talk) => talk(client));
  const run = {
    uuid: 'run',
    guest_count: 0,
    skipped: [],
    settings: { devicePool: ['l4'], failover: true, hvparams: { boot_order: 'network' } },
    ask: (call) => call(session),
    retry: (_timeout_ms, attempt) => attempt(),
    query: async () => [{ uuid: 'guest', pnode: guest.node, status: 'running' }],
    fail: (_step, message) => assert.fail(message),
    async job(...given) {
      for (const op of given) {
        ops.push(op);
        if (op.skein_devices) guest = { name: op.instance_name, count: op.skein_devices.length };
        if (op.pnode ?? op.target_node) lend(op.pnode ?? op.target_node);
        if (op.OP_ID !== 'OP_INSTANCE_REMOVE') continue;
        lend(null);
        onRemove();
      }
    },
    async step({ step, nodes }, work) {
      const error = await work().then(
        () => null,
        ({ message }) => message,
      );
      results.push(`${step} ${nodes.join(' ')}${error ? `: ${error}` : ''}`);
      return error === null;
    },
  };
  await testDevicePools(run, site, routes, 0);
  return { run, results, ops, created: ops.filter(({ OP_ID }) => OP_ID === 'OP_INSTANCE_CREATE') };
}

test('each node tests its devices, and a guest that boots only its own disk fails over', async (t) => {
  const { run, results, ops, created } = await burnIn(t, [card('n1', 'a'), card('n1', 'b'), card('n2', 'a')]);
  assert.deepEqual(results, [
    ...['n1', 'n2'].flatMap((node) => [`start ${node}`, `restart ${node}`, `kill ${node}`]),
    'failover n1 n2',
    'release n1',
    'release n2',
  ]);
  assert.deepEqual(run.skipped, []);
  assert.deepEqual(
    created.map(({ skein_devices }) => skein_devices.length),
    [2, 1, 1],
  );
  assert.deepEqual(
    ops.flatMap(({ timeout }) => timeout ?? []),
    [10, 0, 10, 0],
  );
  for (const { hvparams } of created)
    assert.deepEqual(hvparams, { boot_order: 'disk', kvm_extra: '-no-hpet -boot strict=on' });
  run.settings.devicePool = ['t4'];
  await assert.rejects(needDevicePools(run), /there is no device pool "t4"/);
});

test('a device that is in use or promised to a stopped instance is not taken', async (t) => {
  const user = (name, pnode) => ({ name, pnode, admin_state: 'down', devices: [{ pool: 'l4' }] });
  const cards = [card('n1', 'a', { instance: 'ml1' }), card('n2', 'a')];
  const { run, ops } = await burnIn(t, cards, { users: [user('ml1', 'n1'), user('ml2', 'n2')] });
  assert.deepEqual(ops, []);
  assert.match(run.skipped[0], /l4 on n1, because no device is free \(a: instance ml1 has it\)/);
  assert.match(run.skipped[1], /l4 on n2, because no device is free \(a: .*promised/);
});

test('a guest of a tied pool gets the free devices by address, and does not fail over', async (t) => {
  const cards = [card('n1', 'a', { instance: 'nas' }), card('n1', 'b'), card('n2', 'a')];
  const { run, created } = await burnIn(t, cards, { pool: { tied: true } });
  assert.deepEqual(
    created.map(({ skein_devices }) => skein_devices),
    [[{ pool: 'l4', address: 'b' }], [{ pool: 'l4', address: 'a' }]],
  );
  assert.match(run.skipped.join('\n'), /^1 device of device pool l4 on n1.*\na failover .* tied/);
});

test('the start fails if the guest does not see its device', async (t) => {
  const pci = await burnIn(t, [card('n1', 'a')], { seen: () => ['ffff:ffff'] });
  assert.equal(pci.results[0], 'start n1: the guest sees ffff:ffff, but it was given 10de:27b8');
  const usb = await burnIn(t, [card('n1', 'a')], { pool: { kind: 'usb' }, seen: () => [] });
  assert.equal(usb.results[0], 'start n1: the guest sees 0 USB devices, but it was given 1 USB device');
});

test('a device that is withdrawn after its last use fails the burn-in', async (t) => {
  const cards = [card('n1', 'a')];
  const { results } = await burnIn(t, cards, {
    onRemove: () => Object.assign(cards[0], { problem: 'its reset has failed' }),
  });
  assert.equal(results.at(-1), 'release n1: device a no longer works: its reset has failed');
});
