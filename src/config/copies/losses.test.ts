import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordedDifference } from '../disks/comparisons.ts';
import { stoppedSyncObstacle } from '../disks/stopped-sync.ts';
import { volumeSpec } from '../disks/volume.ts';
import { accept, instanceAdd, refuses, stateWith, three_nodes, now as time } from '../testing/fixtures.ts';
import { waysBack } from './return-to-former.ts';
import { judge, witnessesOf } from './rule.ts';
import { secondaryRefusal } from './secondary.ts';
import { lossOfVolume } from './volumes.ts';

const [uuid, disk] = ['instance-web1', 'disk-web1'];
const of_web = { time, uuid, if_epoch: 1 };
const web = (state) => state.get('instances', uuid);
const mirrorOf = (state, id = disk) => state.get('disks', id).mirror;
const pair = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
const sync = (state, id = disk) =>
  accept(state, { type: 'mirror-in-sync', ...of_web, disk: id, if_disk_epoch: mirrorOf(state, id).epoch });

function cluster(template, feature_level = 7) {
  const add = instanceAdd('web1', template, { admin_state: 'down' });
  const disks = add.disks.map((each) => (template === 'mirror' ? { ...each, mirror: pair } : each));
  const changes = { feature_level, enabled_disk_templates: ['file', 'mirror'] };
  const state = stateWith(...three_nodes, { type: 'cluster-set', time, changes }, { ...add, disks });
  if (template === 'mirror') sync(state);
  return { state, spec: volumeSpec(state.get('disks', disk), 'web1', 0) };
}

function differing(feature_level = 7) {
  const { state } = cluster('mirror', feature_level);
  accept(state, { type: 'mirror-compared', time, disk, if_epoch: 1, outcome: { differs_at: 4096 } });
  return state;
}

const convert = (dev_type) => ({
  type: 'instance-disks',
  ...of_web,
  disk_template: dev_type,
  disks: [
    {
      ...instanceAdd('web1', dev_type).disks[0],
      uuid: 'new',
      logical_id: ['loop', '/new'],
      ...(dev_type === 'mirror' && { mirror: pair }),
    },
  ],
});

function moveTo(state, node) {
  const change = { time, uuid, if_epoch: web(state).owner.epoch, node, boot: 1 };
  accept(state, { type: 'migration-begin', ...change, job: 1 });
  accept(state, { type: 'instance-owner', ...change, evidence: { kind: 'migrated', text: 'copied' } });
}

const goBack = (state, node) => ({
  type: 'instance-owner',
  time,
  uuid,
  if_epoch: web(state).owner.epoch,
  node,
  boot: 1,
  evidence: { kind: 'stopped', text: 'stopped' },
  former: state.list('former_disks')[0].id,
});
const askedBy = (state, node, spec, purpose = 'unused') =>
  witnessesOf(lossOfVolume(state, node, spec, purpose)).map((each) => `${each.id} on ${each.node}`);

test('a guest whose replicas differ may run alone, but its secondary is not overwritten', () => {
  const state = differing();
  accept(state, { type: 'mirror-alone', ...of_web, disks: [{ uuid: disk, if_epoch: 1 }] });
  const { message } = secondaryRefusal(state, web(state), 'resync');
  assert.match(message, /may be the only good one.*--on-secondary web1.*--from-kept-replica -n n\S+ web1/);
  assert.match(stoppedSyncObstacle(state, web(state)), /only good one/);
});

test('from level 7, only a choice by the user drops a replica that differs', () => {
  const replace = { type: 'mirror-secondary', ...of_web, node: 'node-3', keep: 'all' };
  for (const command of [replace, convert('file')]) {
    refuses(differing(), command, 'denied', /may be the only good one/);
    accept(differing(6), command);
  }
  const state = differing();
  accept(state, { type: 'mirror-secondary', ...of_web, node: null, keep: 'earlier' });
  assert.equal(recordedDifference(state, web(state)), null);
});

test('a recorded difference of the replicas survives a disk growth and a recovery, but not a restore', () => {
  const state = differing();
  accept(state, { type: 'disk-grow', ...of_web, disk, size: 1 << 20 });
  assert.notEqual(recordedDifference(state, web(state)), null);
  for (const by of ['a restore', null]) accept(state, { type: 'instance-overwrite', ...of_web, by });
  assert.equal(recordedDifference(state, web(state)), null);
  const recovered = differing();
  accept(recovered, { type: 'cluster-recover', time, node: 'node-1', generation: 2, words: [] });
  assert.notEqual(recordedDifference(recovered, web(recovered)), null);
});

for (const level of [6, 7])
  test(`at level ${level}, the source of a move needs a proof from the target, even in a job`, () => {
    const { state, spec } = cluster('file', level);
    assert.equal(judge(lossOfVolume(state, 'node-1', spec, 'unused')).kind, 'refusal');
    moveTo(state, 'node-2');
    assert.deepEqual(askedBy(state, 'node-1', spec, 'removal'), [`${disk} on node-2`]);
    assert.equal(state.count('former_disks'), level - 6);
  });

test('an instance can return to the source of its move until the source has deleted its disks', () => {
  const { state, spec } = cluster('file');
  moveTo(state, 'node-2');
  assert.match(waysBack(state, web(state))[0], /failover --from-kept-replica -n \S+ web1$/);
  refuses(state, goBack(state, 'node-3'), 'stale', /no longer has the former disks/);
  accept(state, goBack(state, 'node-1'));
  assert.deepEqual(
    [web(state).owner.node, askedBy(state, 'node-2', spec)],
    ['node-1', [`${disk} on node-1`]],
  );
  moveTo(state, 'node-2');
  const late = goBack(state, 'node-1');
  accept(state, { type: 'former-volume-gone', time, disk, node: 'node-1' });
  refuses(state, late, 'stale', /no longer has the former disks/);
});

test('a conversion keeps the former secondary until the new disk is proven, and can be reverted', () => {
  const { state, spec } = cluster('mirror');
  accept(state, convert('file'));
  assert.deepEqual(askedBy(state, 'node-2', spec), ['new on node-1']);
  accept(state, goBack(state, 'node-2'));
  const { disks, disk_template } = web(state);
  assert.deepEqual([disks, disk_template, state.get('disks', 'new')], [[disk], 'mirror', undefined]);
  const { in_sync, kept } = mirrorOf(state);
  assert.deepEqual([in_sync, kept.map(({ node }) => node)], [['node-2'], ['node-1']]);
});

test('a former secondary stays until the new secondary is in sync', () => {
  const { state, spec } = cluster('mirror');
  accept(state, convert('mirror'));
  assert.match(judge(lossOfVolume(state, 'node-2', spec, 'unused')).message, /until the new one is in sync/);
  sync(state, 'new');
  assert.deepEqual(askedBy(state, 'node-2', spec), ['new on node-1', 'new on node-2']);
});

test('former disks need no proof once the user has removed their instance', () => {
  const { state, spec } = cluster('file');
  moveTo(state, 'node-2');
  accept(state, { type: 'instance-remove', time, uuid, if_epoch: null });
  assert.equal(judge(lossOfVolume(state, 'node-1', spec, 'unused')).basis, 'asked');
});

test('from level 7, an instance can get a new epoch on its own node while that node is offline', () => {
  const end = {
    type: 'instance-owner',
    ...of_web,
    node: 'node-2',
    boot: 1,
    evidence: { kind: 'stopped', text: 'a' },
  };
  const offline = (level) => {
    const { state } = cluster('file', level);
    moveTo(state, 'node-2');
    accept(state, {
      type: 'node-set',
      time,
      uuid: 'node-2',
      changes: { offline: true, master_candidate: false },
    });
    return state;
  };
  refuses(offline(6), { ...end, if_epoch: 2 }, 'denied', /offline/);
  assert.equal(accept(offline(7), { ...end, if_epoch: 2 }).epoch, 3);
});
