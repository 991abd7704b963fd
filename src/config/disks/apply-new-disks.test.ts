/**
 * Tests `instance-disks`, which replaces all disks of an instance in one Raft log entry. It may change the
 * node only if the old data is given up.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { accept, instanceAdd, now, refuses, stateWith, three_nodes } from '../testing/fixtures.ts';

const time = now + 100;
const uuid = 'instance-web1';
const evidence = { kind: 'word', text: 'burnt down' } as const;
type NewDisks = Extract<Command, { type: 'instance-disks' }>;

function newDisks(template: 'file' | 'mirror', changes: Partial<NewDisks> = {}): NewDisks {
  const { disks } = instanceAdd('web1', template);
  const node = changes.owner?.node ?? 'node-1';
  const mirror = { nodes: [node, 'node-3'], epoch: 1, in_sync: [node], since: 1 };
  const named = disks.map((disk) => ({
    ...disk,
    uuid: 'disk-new',
    logical_id: ['loop', '/srv/skein/file/web1/disk-new'],
    ...(template === 'mirror' ? { mirror } : {}),
  }));
  return {
    type: 'instance-disks',
    time,
    uuid,
    if_epoch: 1,
    disk_template: template,
    disks: named,
    ...changes,
  };
}

function made(template: 'file' | 'sharedfile', admin_state: 'up' | 'down'): ReturnType<typeof stateWith> {
  const changes = { enabled_disk_templates: ['file', 'sharedfile', 'mirror'] };
  return stateWith(...three_nodes, { type: 'cluster-set', time, changes }, instanceAdd('web1', template), {
    type: 'instance-set',
    time,
    uuid,
    if_epoch: null,
    changes: { admin_state },
  });
}

test('an instance that is down has the new disks and no other ones; its owner and epoch stay', () => {
  const state = made('file', 'down');
  accept(state, newDisks('mirror'));
  const { disks, disk_template, owner } = state.get('instances', uuid)!;
  assert.deepEqual([disks, disk_template, owner.epoch], [['disk-new'], 'mirror', 1]);
  assert.deepEqual(
    state.list('disks').map((disk) => [disk.uuid, disk.mirror?.in_sync]),
    [['disk-new', ['node-1']]],
  );
});

test('refused: up, another epoch, a template that is not enabled, disks of another node', () => {
  refuses(made('file', 'up'), newDisks('mirror'), 'invalid', /web1 must be stopped/);
  const state = made('file', 'down');
  refuses(state, newDisks('mirror', { if_epoch: 2 }), 'stale', /epoch 1: expected 2/);
  const [disk] = newDisks('mirror').disks;
  const elsewhere = { ...disk!, mirror: { ...disk!.mirror!, nodes: ['node-2', 'node-3'] } };
  refuses(state, newDisks('mirror', { disks: [elsewhere] }), 'invalid', /expected the primary node/);
  accept(state, { type: 'cluster-set', time, changes: { enabled_disk_templates: ['file'] } });
  refuses(state, newDisks('mirror'), 'invalid', /disk template .*mirror.* is not enabled/);
  assert.deepEqual(state.get('instances', uuid)!.disks, ['disk-web1']);
});

test('with another node: only when its own is vouched off in its last boot and marked offline', () => {
  const state = made('file', 'up');
  const elsewhere = newDisks('file', { owner: { node: 'node-2', boot: 1, evidence } });
  const given_up = /data of instance web1 may still exist/;
  refuses(state, elsewhere, 'invalid', given_up);
  accept(state, { type: 'node-set', time, uuid: 'node-1', changes: { offline: true } });
  refuses(state, elsewhere, 'invalid', given_up);
  const vouch = { boot: 1, by: 'ann', text: '' };
  accept(state, { type: 'node-word', time, uuid: 'node-1', vouch });
  accept(state, { type: 'node-set', time, uuid: 'node-1', changes: { offline: false } });
  refuses(state, elsewhere, 'invalid', given_up);
  accept(state, { type: 'node-set', time, uuid: 'node-1', changes: { offline: true } });
  accept(state, elsewhere);
  const { owner, disks, primary_node } = state.get('instances', uuid)!;
  assert.deepEqual([owner, disks], [{ node: 'node-2', boot: 1, epoch: 2 }, ['disk-new']]);
  assert.equal(primary_node, 'node-2');
});

test('a host that was seen since it was vouched off may come back with the data', () => {
  const state = made('file', 'up');
  accept(state, { type: 'node-word', time, uuid: 'node-1', vouch: { boot: 1, by: 'ann', text: '' } });
  accept(state, { type: 'node-set', time, uuid: 'node-1', changes: { offline: true } });
  const back = { kind: 'boot', text: 'node1 was seen with boot 2' } as const;
  const seen = newDisks('file', { owner: { node: 'node-2', boot: 1, evidence: back } });
  refuses(state, seen, 'invalid', /may still exist/);
  accept(state, { type: 'node-boot', time, uuid: 'node-1', boot: 2 });
  const owner = { node: 'node-2', boot: 1, evidence };
  refuses(state, newDisks('file', { owner }), 'invalid', /may still exist/);
});

test('shared storage is not lost with a node', () => {
  const state = made('sharedfile', 'up');
  accept(state, { type: 'node-word', time, uuid: 'node-1', vouch: { boot: 1, by: 'ann', text: '' } });
  accept(state, { type: 'node-set', time, uuid: 'node-1', changes: { offline: true } });
  const owner = { node: 'node-2', boot: 1, evidence };
  refuses(state, newDisks('file', { owner }), 'invalid', /may still exist/);
});
