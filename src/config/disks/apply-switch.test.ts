import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { soundNodeIn, unfitSource } from '../ha/good-replica.ts';
import { accept, instanceAdd, now, refuses, stateWith, three_nodes } from '../testing/fixtures.ts';
import { pausesOnError, switchedTo } from './switched.ts';

type State = ReturnType<typeof stateWith>;

const base = { time: now, uuid: 'instance-web1', if_epoch: 1 };
const inSync = (disk: string): Command => ({ type: 'mirror-in-sync', ...base, disk, if_disk_epoch: 1 });
const switched = { type: 'mirror-switched', ...base, node: 'node-2', if_disk_epochs: [1, 1] } as const;
const alone: Command = { type: 'mirror-alone', ...base, disks: [{ uuid: 'b', if_epoch: 1 }] };
const owner = (node: string): Command => ({
  type: 'instance-owner',
  ...base,
  node,
  boot: 1,
  evidence: { kind: 'stopped', text: 'stopped' },
});
const level = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: now,
  changes: { feature_level },
});
const instanceIn = (state: State) => state.get('instances', base.uuid)!;

function made(...more: readonly Command[]): State {
  const add = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const disks = ['a', 'b'].map((uuid, index) => ({
    ...add.disks[0]!,
    uuid,
    iv_name: `disk/${index}`,
    logical_id: ['loop', `/srv/${uuid}`],
    mirror,
  }));
  const enable: Command = { type: 'cluster-set', time: now, changes: { enabled_disk_templates: ['mirror'] } };
  return stateWith(
    ...three_nodes,
    level(6),
    enable,
    { ...add, instance: { ...add.instance, disks: ['a', 'b'] }, disks },
    inSync('a'),
    ...more,
  );
}

test('a switch needs every disk in sync, in the same epoch, and without an earlier failure', () => {
  refuses(made(), switched, 'denied', /disk\/1 is out of sync/);
  refuses(made(inSync('b'), alone), switched, 'stale', /new epoch/);
  refuses(made(inSync('b')), { ...switched, node: 'node-3', observed: true }, 'invalid', /no secondary/);
  const failed = made(inSync('b'), { type: 'mirror-failed', ...base, disk: 'b' });
  refuses(failed, switched, 'denied', /failed before/);
  assert.deepEqual(
    ['node-1', 'node-2'].map((node) => pausesOnError(failed, instanceIn(failed), node)),
    [false, true],
  );
});

test('after a switch, nothing trusts the primary replicas until the instance has moved', () => {
  const state = made(inSync('b'), switched, switched);
  assert.equal(soundNodeIn(state, instanceIn(state))?.uuid, 'node-2');
  assert.match(unfitSource(state, instanceIn(state))!, /only good replica/);
  for (const command of [alone, inSync('b'), { type: 'mirror-secondary', ...base, node: 'node-3' } as const])
    refuses(state, command, 'denied', /only good replica/);
  refuses(state, owner('node-1'), 'invalid', /in sync only on/);
  refuses(state, level(5), 'in-use', /only their secondary replicas/);
  accept(state, owner('node-2'));
  assert.equal(switchedTo(state, instanceIn(state)), null);
  assert.deepEqual(state.get('disks', 'b')?.mirror, {
    nodes: ['node-1', 'node-2'],
    epoch: 2,
    in_sync: ['node-2'],
    since: 1,
  });
});

test('a switch is refused if a disk has moved to another pool since it was proposed', () => {
  const state = made(inSync('b'));
  const to = { uuid: 'c', size: state.get('disks', 'b')!.size, logical_id: ['loop', '/srv/c'] };
  accept(state, { type: 'instance-disks-move', ...base, live: true, moves: [{ from: 'b', to }] });
  refuses(state, { ...switched, if_disks: ['a', 'b'] }, 'stale', /have been replaced/);
  accept(state, { ...switched, if_disks: ['a', 'c'] });
});
