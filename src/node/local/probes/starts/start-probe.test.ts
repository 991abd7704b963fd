import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aDisk, aNode, anInstance, sceneState } from '../../../../ops/testing/placement-state.ts';
import { checkUplink, scriptProblems } from './bridges.ts';
import { startProbe } from './start-probe.ts';

/** Sets up the probe on n2, with `count` guests on n1 that have one disk each. */
function probeOf(template, count, changes = {}) {
  const names = Array.from({ length: count }, (_, at) => `vm${at}`);
  const state = sceneState({
    nodes: [aNode('n1'), aNode('n2')],
    instances: names.map((name) =>
      anInstance(name, 'n1', { disk_template: template, disks: [`d-${name}`], ...changes }),
    ),
    disks: names.map((name) => ({ ...aDisk(name, name, 1), dev_type: template })),
  });
  const host = { has: (_disk) => true, looked_at: [] };
  const capabilities = async () => ({ available: true });
  async function info({ uuid }) {
    host.looked_at.push(uuid);
    return { exists: host.has(uuid), path: uuid };
  }
  const probe = startProbe({
    state,
    node_uuid: 'u-n2',
    mesh: { handle: () => undefined },
    measures: { requireProgram: async () => '' },
    drivers: {
      hypervisors: new Map([['fake', { capabilities, validate: () => undefined }]]),
      storage: new Map([[template, { capabilities, info }]]),
    },
  });
  return { host, run: async () => (await probe.run(false)).map(({ id }) => id) };
}

for (const template of ['sharedfile', 'rbd'])
  test(`${template} storage without any of its disks is one problem, until it is back`, async () => {
    const { host, run } = probeOf(template, 100);
    assert.deepEqual(await run(), []);
    host.has = () => false;
    await run();
    for (let round = 0; round < 3; round++) assert.deepEqual(await run(), [`storage/${template}`]);
    host.has = () => true;
    assert.deepEqual(await run(), []);
  });

test('disks take turns, and one that is missing is looked for in every run', async () => {
  const { host, run } = probeOf('sharedfile', 100);
  host.has = (disk) => disk !== 'd-vm40';
  assert.deepEqual([await run(), host.looked_at.length], [[], 25]);
  for (let round = 0; round < 3; round++) assert.deepEqual(await run(), ['disk/d-vm40']);
  assert.equal(new Set(host.looked_at).size, 100);
});

test('no volume of a provider is attached, and guests that cannot come here are not checked', async () => {
  for (const { host, run } of [
    probeOf('ext', 3),
    probeOf('file', 3),
    probeOf('sharedfile', 3, { admin_state: 'down' }),
  ])
    assert.deepEqual([await run(), host.looked_at], [[], []]);
});

test('a bridge is compared with those of other nodes', () => {
  const good = { is_up: true, uplinks: ['eth0'], has_carrier: true, mtu: 9000 };
  const isolated = { ...good, uplinks: [], has_carrier: false };
  const check = (own, theirs) => () =>
    checkUplink({ own: { br0: own }, others: [{ node: 'n1', bridges: { br0: theirs } }] }, 'br0');
  assert.doesNotThrow(check(good, { ...good, mtu: 1500 }));
  assert.doesNotThrow(check(isolated, isolated));
  assert.throws(check(isolated, good), /has no uplink, although it has one on n1/);
  assert.throws(check({ ...good, has_carrier: false }, good), /has no carrier on eth0/);
  assert.throws(check({ ...good, is_up: false }, good), /is down/);
  assert.throws(check({ ...good, mtu: 1500 }, good), /MTU of 1500, but of 9000 on n1/);
});

test('the host that differs from both others in its kvm-vif-bridge is named', () => {
  const count = (own, ...others) =>
    scriptProblems({
      own: { br0: { has_script: own } },
      others: others.map((has_script) => ({ node: 'n1', bridges: { br0: { has_script } } })),
    }).length;
  assert.deepEqual([count(true, false, false), count(false, true, true)], [1, 1]);
  assert.deepEqual([count(false, true, false), count(true, true, true), count(true)], [0, 0, 0]);
});
