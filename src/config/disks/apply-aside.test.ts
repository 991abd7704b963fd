import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { lossOfAside } from '../copies/aside.ts';
import { judgeRecord } from '../copies/rule.ts';
import { accept, instanceAdd, refuses, stateWith, three_nodes, now as time } from '../testing/fixtures.ts';
import { keptReplicas } from './kept-replicas.ts';

const [uuid, disk] = ['instance-web1', 'disk-web1'];
const of_web = { time, uuid, if_epoch: 1 };
const level = (feature_level) => ({ type: 'cluster-set', time, changes: { feature_level } });
const mirrorOf = (state) => state.get('disks', disk).mirror;
const recordOf = (state) => state.get('aside_replicas', disk);
const keptOn = (state) => keptReplicas(state, state.get('instances', uuid)).map(({ node }) => node);
const sync = (state) =>
  accept(state, { type: 'mirror-in-sync', ...of_web, disk, if_disk_epoch: mirrorOf(state).epoch });
const replace = (node, more = { keep: 'all' }) => ({ type: 'mirror-secondary', ...of_web, node, ...more });
const set_aside = replace(null, { keep: 'earlier', aside: true });
const renamed: Command = { type: 'mirror-copy-gone', time, disk, node: 'node-2' };

function inSync(feature_level = 7) {
  const add = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const enable = { type: 'cluster-set', time, changes: { enabled_disk_templates: ['mirror'] } };
  const disks = add.disks.map((each) => ({ ...each, mirror }));
  const state = stateWith(...three_nodes, level(feature_level), enable, { ...add, disks });
  sync(state);
  return state;
}

function rebuilding() {
  const state = inSync();
  for (const command of [set_aside, renamed, replace('node-2')]) accept(state, command);
  return state;
}

const failover = (state) => ({
  type: 'instance-owner',
  ...of_web,
  node: 'node-2',
  boot: state.get('nodes', 'node-2').boot,
  evidence: { kind: 'stopped', text: 'stopped' },
  from_kept: true,
});

test('a kept replica stays until its successor is in sync, and prevents a downgrade', () => {
  refuses(inSync(6), set_aside, 'invalid', /feature level 7/);
  const state = rebuilding();
  assert.deepEqual(keptOn(state), ['node-2']);
  assert.notEqual(judgeRecord(lossOfAside(state, recordOf(state))), null);
  refuses(state, set_aside, 'invalid', /cannot be set aside/);
  refuses(state, level(6), 'in-use', /kept until/);
  sync(state);
  assert.deepEqual([keptOn(state), judgeRecord(lossOfAside(state, recordOf(state)))], [[], null]);
});

test('a replica that returns is not used or replaced before its node has renamed it', () => {
  const state = rebuilding();
  accept(state, { type: 'aside-return', time, uuid, node: 'node-2' });
  // This is a late repetition of the report that the replica was set aside.
  accept(state, renamed);
  refuses(state, failover(state), 'invalid', /no kept replica/);
  refuses(state, replace('node-2'), 'in-use', /not yet removed/);
  accept(state, { type: 'aside-returned', time, disk, log_index: recordOf(state).log_index });
  accept(state, failover(state));
  assert.deepEqual([mirrorOf(state).nodes, keptOn(state)], [['node-2'], ['node-1']]);
});

test('a released replica can be used until its node has deleted it', () => {
  const released = (feature_level) => {
    const state = inSync(feature_level);
    accept(state, replace('node-3'));
    sync(state);
    return state;
  };
  const [usable, deleted, old] = [released(7), released(7), released(6)];
  accept(usable, failover(usable));
  assert.deepEqual(mirrorOf(usable).nodes, ['node-2']);
  accept(deleted, renamed);
  for (const state of [deleted, old]) refuses(state, failover(state), 'invalid', /no kept replica/);
});

for (const [feature_level, remembered] of [
  [6, undefined],
  [7, true],
])
  test(`at level ${feature_level}, a new secondary ${remembered ? 'keeps' : 'clears'} the primary's failure`, () => {
    const state = inSync(feature_level);
    accept(state, { type: 'mirror-alone', ...of_web, disks: [{ uuid: disk, if_epoch: 1 }] });
    accept(state, { type: 'mirror-failed', ...of_web, disk });
    accept(state, replace('node-3'));
    assert.equal(mirrorOf(state).own_failed, remembered);
  });
