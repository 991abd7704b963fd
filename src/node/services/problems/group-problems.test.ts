import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aDisk, anInstance, aPlanning, aReport } from '../../../ops/testing/placement-state.ts';
import { everything, summarize } from '../health/summarize.ts';
import { factsOf, now_s, type Scene } from './testing/facts.ts';

const guests = ['a', 'b'].map((name) => anInstance(name, 'n3'));
const dead: Scene = { nodes: { n3: { health: 'lost' } }, instances: guests };

const treeOf = (scene: Scene, readable = everything) =>
  summarize(factsOf(scene), readable, null).failures.map(({ id, severity, effects = [] }) =>
    [severity, id, ...effects.map((effect) => effect.id)].join(' '),
  );

test('the flat list of earlier releases still has every problem', () => {
  const { problems } = summarize(factsOf(dead), everything, null);
  assert.deepEqual(problems.map(({ id }) => id).sort(), [
    'instance-down/a',
    'instance-down/b',
    'node-down/n3',
    'redundancy-lost',
  ]);
});

test('a dead host is one problem, except for a reader who may not know the host', () => {
  assert.deepEqual(treeOf(dead), ['critical node-down/n3 instance-down/a instance-down/b redundancy-lost']);
  assert.deepEqual(treeOf(dead, { node: [], instance: ['a'], without_cluster: true }), [
    'critical instance-down/a',
  ]);
});

test('what a host lacks is one problem, and as severe as the guests that it keeps down', () => {
  const unmet = { key: 'run-directory', reason: 'full' };
  const found = {
    id: 'x',
    kind: 'start-check-failing',
    severity: 'warning',
    text: 'is full',
    remedy: '',
    unmet,
  };
  const reports = { n3: aReport({ probes: { checked: {}, problems: [found] } }) };
  assert.deepEqual(treeOf({ instances: guests, reports }), [
    'critical start-check-failing/n3/x instance-down/a instance-down/b',
  ]);
});

test('the failovers from a host stay one problem after its return', () => {
  const owner_log = [{ time: now_s, evidence: { kind: 'horizon' }, from: { node: 'u-n3' } }];
  const instances = ['a', 'b'].map((name) => anInstance(name, 'n2', { owner_log }));
  const jobs = instances.map(({ name }, at) => ({
    ...aPlanning(at + 1, 'OP_INSTANCE_FAILOVER', null, { instance_name: name, skein_repair: true }).job,
    status: 'success',
    end_timestamp: now_s,
  }));
  const reports = {
    n2: aReport(
      {},
      instances.map(({ name }) => [name, 512]),
    ),
  };
  assert.deepEqual(treeOf({ instances, jobs, reports }), [
    'warning instance-failover/from/n3 instance-failover/a instance-failover/b',
  ]);
});

test('the cluster does not survive a failure with a guest on local disks', () => {
  const instances = [anInstance('a', 'n2', { disk_template: 'file', guarded: false })];
  const facts = factsOf({ instances, reports: { n2: aReport({}, [['a', 512]]) } });
  const { redundancy, problems } = summarize(facts, everything, null);
  assert.deepEqual(
    [redundancy.survives, redundancy.unprotected, problems],
    [false, { count: 1, first: ['a'] }, []],
  );
});

test('a full pool explains the replica on it and the guest that it pauses', () => {
  const mirror = { nodes: ['u-n1', 'u-n2'], in_sync: ['u-n1'], epoch: 1, since: 1 };
  const instances = [
    anInstance('a', 'n1', { disks: ['d-a'] }),
    anInstance('b', 'n2', { disk_template: 'file' }),
  ];
  const storage = { time: now_s, orphan_files: [], missing_disks: [], free_mib: { '/srv/disks': 0 } };
  const guests = [{ ...aReport({}, [['b', 512]]).guests[0], full_disks: [0] }];
  const reports = {
    n1: aReport({}, [['a', 512]]),
    n2: aReport({ free_disk_mib: 0, guests, inspection: { storage } }),
  };
  const disks = [{ ...aDisk('a', 'a', 64), mirror }];
  const nodes = { n2: { ailing: { since: 1, text: 'full' } } };
  assert.deepEqual(treeOf({ nodes, instances, disks, reports }), [
    'critical pool-nearly-full/n2/directory instance-disk-full/b node-degraded/n2 replica-out-of-sync/a',
  ]);
});

test('storage that fails is one problem, whichever checks find it', () => {
  const problem = { kind: 'hangs', text: 'does not answer' };
  const storage = {
    time: now_s,
    orphan_files: [],
    missing_disks: [],
    free_mib: {},
    storage: { '/srv/disks': { problem } },
  };
  const hung = {
    id: 'probe/start checks',
    kind: 'work-stalled',
    severity: 'warning',
    text: 'hangs',
    remedy: '',
  };
  const inspected = { inspection: { storage }, probes: { checked: {}, problems: [hung] } };
  const treeWith = (report) => treeOf({ reports: { n2: aReport(report) } });
  assert.deepEqual(treeWith(inspected), ['critical storage-unusable/n2 work-stalled/n2/probe/start checks']);
  assert.deepEqual(treeWith({ ...inspected, storage_problems: ['/srv/disks does not answer'] }), [
    'critical storage-failing/n2 work-stalled/n2/probe/start checks',
  ]);
});

test('a switch that takes one bridge from several nodes is one problem', () => {
  const lost = {
    id: 'uplink/br1',
    kind: 'path-failing',
    severity: 'critical',
    text: 'is cut off',
    remedy: '',
  };
  const report = aReport({ probes: { checked: {}, problems: [lost] } });
  assert.deepEqual(treeOf({ reports: { n1: report, n2: report } }), [
    'critical path-failing/n1/uplink/br1 path-failing/n2/uplink/br1',
  ]);
});
