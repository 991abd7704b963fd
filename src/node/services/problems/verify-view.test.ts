import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  accept,
  init,
  nodeJoin,
  now,
  instanceAdd as plainInstanceAdd,
  stateWith,
  three_nodes,
  tokenAdd,
} from '../../../config/testing/fixtures.ts';
import type { NodeVerifyReport } from '../../../ops/verbs/host-verbs.ts';
import { verified, verifiedConfiguration } from './testing/verify.ts';

/** The default instance policy asks for a NIC. */
const instanceAdd = (name: string) =>
  plainInstanceAdd(name, 'diskless', {
    nics: [{ ...nic, uuid: `nic-${name}`, mac: `aa:00:00:00:00:${name.charCodeAt(0).toString(16)}` }],
  });
const nic = { name: null, ip: null, network: null, nicparams: {} };

const up = {
  type: 'instance-set',
  time: now,
  uuid: 'instance-web1',
  if_epoch: null,
  changes: { admin_state: 'up' },
} as const;

const idle = { ...up, uuid: 'instance-idle', changes: { admin_state: 'down' } } as const;

/** Returns the findings for node-1, which reports that it runs web1 with this epoch. */
function said(state, epoch = 1, more: Partial<NodeVerifyReport> = {}) {
  const guests = [{ name: 'web1', uuid: 'instance-web1', epoch, state: 'running' }];
  return verified(state, { wall_s: now, answers: { 'node-1': { guests, ...more } } });
}

test('a cluster of two hosts is warned that it has no automatic failover', () => {
  const found = verifiedConfiguration(stateWith(init, tokenAdd('t2'), nodeJoin(2, 't2')));
  assert.match(found.join('\n'), /^WARNING,.*fewer than three nodes can vote.*witness.*$/);
  assert.deepEqual(verifiedConfiguration(stateWith(init)), []);
});

test('only a node that may run instances needs the hypervisor', () => {
  const state = stateWith(init);
  const without = { guests: [], hypervisors: { kvm: { available: false, reason: 'it is missing' } } };
  assert.match(said(state, 1, without).join('\n'), /^ERROR,ENODEHV,node,node1,.*it is missing; run/);
  accept(state, { type: 'node-set', time: now, uuid: 'node-1', changes: { vm_capable: false } });
  assert.deepEqual(said(state, 1, without), []);
});

test('an instance that should run on a lost node is named', () => {
  const state = stateWith(...three_nodes, instanceAdd('web1'), instanceAdd('idle'), idle);
  assert.deepEqual(verifiedConfiguration(state), []);
  const { node } = state.get('instances', 'instance-web1')!.owner;
  accept(state, { type: 'node-health', time: now, uuid: node, health: 'lost', reason: 'silent', if_boot: 1 });
  assert.deepEqual(
    verifiedConfiguration(state).map(([, code, kind, name]) => [code, kind, name]),
    [
      ['ENODERPC', 'node', 'node1'],
      ['EINSTANCEBADNODE', 'instance', 'web1'],
    ],
  );
  const [, time] = /^is lost: silent, as of (.*?);/.exec(verifiedConfiguration(state)[0]![4]) ?? [];
  assert.equal(Date.parse(time!) / 1000, Math.floor(now));
});

test('a full disk and a paused guest are reported with their remedies', () => {
  const state = stateWith(init, instanceAdd('web1'), up);
  const found = said(state, 1, {
    guests: [{ name: 'web1', uuid: 'instance-web1', epoch: 1, state: 'paused' }],
    free_mib: { memory: 50, '/srv/skein/file': 3, '/srv/shared': 20_000 },
  });
  assert.equal(found.length, 2);
  assert.match(String(found[0]), /^ERROR,.*,node1,has only 3 MiB free in \/srv\/skein\/file/);
  assert.match(
    String(found[1]),
    /^ERROR,EINSTANCEDOWN,instance,web1,is paused .*skein instance startup web1$/,
  );
});

test('a guest that was not HA-managed at its start is reported until it is restarted', () => {
  const state = stateWith(init, instanceAdd('web1'), up);
  assert.equal(state.get('instances', 'instance-web1')?.guarded, false);
  assert.deepEqual(said(state), [], 'on one host there is nothing to guard it from');
  for (const n of [2, 3]) {
    accept(state, tokenAdd(`t${n}`));
    accept(state, nodeJoin(n, `t${n}`));
  }
  const [finding, ...rest] = said(state);
  assert.deepEqual(rest, []);
  assert.deepEqual(finding?.slice(0, 4), ['WARNING', 'EINSTANCEPOLICY', 'instance', 'web1']);
  assert.match(
    finding?.[4] ?? '',
    /is not HA-managed.*HA did not apply when it was started; .*skein ha protect web1$/,
  );

  const { node, boot } = state.get('instances', 'instance-web1')!.owner;
  const evidence = { kind: 'stopped', text: 'it was stopped' } as const;
  accept(state, {
    type: 'instance-owner',
    time: now,
    uuid: 'instance-web1',
    if_epoch: 1,
    node,
    boot,
    evidence,
  });
  assert.equal(state.get('instances', 'instance-web1')?.guarded, true);
  assert.deepEqual(said(state, 2), []);
  const add = ['ganeti:watcher:autorepair:suspend'];
  accept(state, { type: 'tags', time: now, kind: 'instance', uuid: 'instance-web1', add, remove: [] });
  assert.deepEqual(said(state, 2), [], 'guarded for nothing does no harm');
});

test('an autorepair tag without effect is named, with the one that switches repair off', () => {
  const state = stateWith(...three_nodes);
  const add = ['off', 'failover', 'suspend', 'suspend:5', 'result:failover:1:2:success:3'].map(
    (word) => `ganeti:watcher:autorepair:${word}`,
  );
  accept(state, { type: 'tags', time: now, kind: 'node', uuid: 'node-1', add, remove: [] });
  const found = verifiedConfiguration(state).filter(([, , , , text]) => text.includes('autorepair'));
  assert.equal(found.length, 1);
  assert.match(
    found.join(),
    /^WARNING,.*autorepair:off has no effect.*use ganeti:watcher:autorepair:suspend$/,
  );
});

test('degraded nodes are reported, and so is the fact that too many of them are not evacuated', () => {
  const state = stateWith(...three_nodes);
  const found = () =>
    verifiedConfiguration(state).flatMap(([type, code, , name, text]) =>
      code === 'ENODEHEALTH' ? [`${type} ${name} ${text}`] : [],
    );
  accept(state, { type: 'node-ailing', time: now, uuid: 'node-2', text: 'smoke' });
  assert.deepEqual(found(), [
    'ERROR node2 is degraded: smoke; repair the host. It gets no new instances until then: skein node info node2',
  ]);
  accept(state, { type: 'node-ailing', time: now, uuid: 'node-3', text: 'smoke' });
  assert.equal(found().length, 3);
  assert.match(
    found()[0]!,
    /^WARNING cluster.example 2 nodes report being degraded at the same time; this may be a false alarm/,
  );
});

test('an orphaned file is reported once on shared storage, and for each host on local storage', () => {
  const state = stateWith(...three_nodes);
  const { file_storage_dir, shared_file_storage_dir } = state.list('cluster')[0]!;
  const report = { orphan_files: [`${file_storage_dir}/own`, `${shared_file_storage_dir}/common`] };
  const answers = { 'node-1': report, 'node-2': report };
  assert.deepEqual(
    verified(state, { answers }).map(([, , , name, text]) => `${name} ${text.match(/own|common/)}`),
    ['node1 own', 'node1 common', 'node2 own'],
  );
});

test('a wrong clock, a differing version or state, and misplaced or orphaned guests are reported', () => {
  const state = stateWith(...three_nodes, instanceAdd('web1'), up);
  const web1 = { name: 'web1', uuid: 'instance-web1', epoch: 1, state: 'running' };
  const found = (second: Partial<NodeVerifyReport>) => {
    const answers = { 'node-1': { guests: [web1] }, 'node-2': { wall_time: now + 150, ...second } };
    return verified(state, { answers, wall_s: now }).flatMap(([, code, , name]) =>
      code === 'EINSTANCEPOLICY' ? [] : `${code} ${name}`,
    );
  };
  assert.deepEqual(found({}), []);
  assert.deepEqual(found({ wall_time: now - 151 }), ['ENODETIME node2']);
  assert.deepEqual(found({ version: '2' }), [
    'ENODEVERSION node1',
    'ENODEVERSION node2',
    'ENODEVERSION node3',
  ]);
  assert.deepEqual(found({ state_hash_at: { index: 1, hash: 'b' } }), ['ECLUSTERCFG node2']);
  assert.deepEqual(found({ guests: [web1] }), ['EINSTANCEWRONGNODE web1']);
  assert.deepEqual(found({ guests: [{ ...web1, uuid: 'gone' }] }), ['ENODEORPHANINSTANCE node2']);
});
