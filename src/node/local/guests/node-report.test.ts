/** Tests that no report of a node names a fault while its other parts say that guests could start there. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { obstacleFinder, startChecksAge, unmetRequirements } from '../../../ops/planning/obstacles.ts';
import { aCluster, aDisk, aNode, anInstance, stateOf } from '../../../ops/testing/placement-state.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { startProbeLoop } from '../probes/probe-loop.ts';
import { startProbe } from '../probes/starts/start-probe.ts';
import { startNodeReport } from './node-report.ts';

const share = '/srv/shared';
const hang = `the storage at "${share}" has not answered for 16 s`;
const healthy = () => ({
  write: null,
  space: undefined,
  markers: ['default-shared-dir'],
  networks: [],
  nics: [],
  inspection: undefined,
});

/** Starts the report and the start checks of n2, which may have to take a guest of n1. */
async function startNode(t: TestContext, template = 'sharedfile') {
  const env = createTestEnv();
  const guest = anInstance('vm', 'n1', { disk_template: template, disks: ['d-vm'] });
  const cluster = aCluster({ enabled_disk_templates: [template], shared_file_storage_dir: share });
  const state = stateOf({
    cluster: new Map([['cluster', cluster]]),
    nodes: new Map(['n1', 'n2'].map((name) => [`u-${name}`, aNode(name)])),
    instances: new Map([[guest.uuid, guest]]),
    disks: new Map([['d-vm', { ...aDisk('vm', 'vm', 1), dev_type: template }]]),
    pool_markers: new Map([['u-n2', { locations: { 'default-shared-dir': share } }]]),
  });
  const host = { ...healthy(), can_start: true, checks: 0 };
  const hypervisor = {
    capabilities: async () => ({ available: true }),
    validate: () => undefined,
    list: async () => [],
    resources: async () => ({}),
  };
  const storage = {
    async capabilities() {
      host.checks += 1;
      return { available: host.can_start, reason: 'the start check fails' };
    },
    info: async () => ({ exists: true }),
    pools: async () => [{ location: share, total_mib: 1, free_mib: 1, problem: host.space }],
    markers: { read: async () => host.markers },
  };
  const world = {
    env,
    state,
    node_uuid: 'u-n2',
    mesh: { handle: () => undefined },
    drivers: {
      hypervisors: new Map([['fake', hypervisor]]),
      storage: { get: () => storage },
      health: { look: async () => [] },
      os: { list: async () => [] },
      backup: { list: async () => [], changes: () => 0 },
      guest_networks: { problems: { list: () => host.networks, brokenNics: () => host.nics } },
    },
    measures: {
      requireProgram: async () => '',
      isProgram: async () => true,
      storage: { problemOf: async () => host.write, locate: async () => undefined },
    },
  };
  const probes = startProbeLoop([startProbe(world)], {
    env,
    scale: () => 1,
    mayRun: () => true,
    changed: () => undefined,
  });
  const reporter = startNodeReport({
    ...world,
    options: {},
    events: { note: () => undefined },
    ended_guests: { look: () => () => [], endings: () => [] },
    memory: { report: () => ({}) },
    devices: { report: () => ({}) },
    mayStart: () => 'the test starts no guest',
    isShuttingDown: () => false,
    probes: probes.report,
    hostChanged: probes.hostChanged,
    inspection: () => host.inspection,
    copies: () => [],
    mirrorProgress: () => [],
  });
  t.after(() => [reporter.stop(), probes.stop()]);

  /** Collects the next report, and returns whether it names a fault and what it predicts for the guest. */
  async function heartbeat(after_ms = 1_000): Promise<string> {
    await env.advance(after_ms);
    const live = { ...(await reporter.collect()), age_ms: 0 };
    const unmet = unmetRequirements(state, (uuid) => (uuid === 'u-n2' ? live : undefined));
    const faults =
      live.storage_problems ??
      live.network_problems ??
      live.broken_nics ??
      live.inspection ??
      live.shared_pools?.[template]?.problem;
    const outcome = startChecksAge(live) === null ? 'unknown' : 'starts';
    const is_prevented = obstacleFinder(state, unmet)(guest)?.['u-n2']?.prevents_start;
    return `${faults ? 'fault' : 'healthy'}, ${is_prevented ? 'stays down' : outcome}`;
  }
  /** Returns the different results of the next few heartbeats, long before the next regular start check. */
  async function heartbeats(): Promise<readonly string[]> {
    return [...new Set([await heartbeat(), await heartbeat(), await heartbeat()])];
  }
  assert.equal(await heartbeat(2_000), 'healthy, starts');
  return { host, heartbeat, heartbeats };
}

const inspected = (setup, storage) => ({
  inspection: { setup: { hypervisors: {}, ...setup }, storage: { missing_disks: [], ...storage } },
});

for (const [name, fault, template] of [
  ['a share that hangs while its space is read', { space: hang }],
  ['a share without its marker', { markers: [] }],
  ['a Ceph pool that fails', { space: 'Ceph did not answer' }, 'rbd'],
  ['a packet filter that fails', { networks: ['"nft" was not found'] }],
  ['a NIC that cannot be restored', { nics: [{ instance: 'other', nic: 0, reason: 'no bridge' }] }],
  ['a bridge that the inspection misses', inspected({ lacks: { links: ['br1'] } }, {})],
  ['a hypervisor that fails the inspection', inspected({ hypervisors: { fake: { available: false } } }, {})],
  ['a disk that the inspection misses', inspected({}, { missing_disks: [{ disk: 'd-vm' }] })],
  [
    'storage that fails the inspection',
    inspected({}, { storage: { [share]: { problem: { kind: 'fails' } } } }),
  ],
])
  test(`the start checks are repeated for ${name}, and again after the repair`, async (t) => {
    const { host, heartbeats } = await startNode(t, template);
    Object.assign(host, fault, { can_start: false });
    const during = (await heartbeats()).filter((result) => result.startsWith('fault'));
    assert.deepEqual(during, ['fault, unknown', 'fault, stays down']);
    Object.assign(host, healthy(), { can_start: true });
    assert.equal((await heartbeats()).at(-1), 'healthy, starts');
  });

for (const kind of ['hangs', 'fails'])
  test(`no guest is expected to start while the test write to its share ${kind}`, async (t) => {
    const { host, heartbeat, heartbeats } = await startNode(t);
    // The start checks keep passing, because they do not write.
    host.write = { kind, text: 'cannot be written' };
    assert.equal(await heartbeat(15_000), 'fault, stays down');
    assert.deepEqual(await heartbeats(), ['fault, stays down']);
    host.write = null;
    assert.match(await heartbeat(15_000), /healthy, (unknown|starts)/);
    assert.equal(await heartbeat(), 'healthy, starts');
  });

test('a fault that prevents no start costs one start check, even if the time in its text grows', async (t) => {
  const { host, heartbeat, heartbeats } = await startNode(t, 'rbd');
  const before = host.checks;
  for (const seconds of [9, 10, 11, 12]) {
    host.space = `Ceph did not answer for ${seconds} s`;
    await heartbeat();
  }
  assert.deepEqual([await heartbeats(), host.checks - before], [['fault, starts'], 1]);
});
