import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StateView } from '../api.ts';
import { table_names } from '../tables.ts';
import { accept, init, instanceAdd, now, stateWith, submit, three_nodes } from '../testing/fixtures.ts';

const terms = ['name a', 'name b', 'name c', 'name d', 'owner node-1'] as const;

function everything(state: StateView): unknown {
  return {
    index: state.index,
    lists: table_names.map((table) => [state.list(table), state.count(table)]),
    found: [...terms.map((term) => state.find('instances', term)), state.find('jobs', 'open')],
    objects: ['a', 'b', 'c', 'd'].map((name) => state.get('instances', `instance-${name}`)),
  };
}

test('a pinned state shows nothing of what is applied later', () => {
  const state = stateWith(...three_nodes, instanceAdd('a', 'sharedfile'), instanceAdd('c'), instanceAdd('d'));
  accept(state, submit('r1'));
  const before = everything(state);
  const [read_early, read_late] = [state.pin!(), state.pin!()];
  assert.deepEqual(everything(read_early), before);
  accept(state, { type: 'instance-remove', time: now, uuid: 'instance-a', if_epoch: null });
  accept(state, instanceAdd('b', 'sharedfile'));
  assert.deepEqual(everything(read_early), before);
  for (const os of ['one', 'two'])
    accept(state, { type: 'instance-set', time: now, uuid: 'instance-c', if_epoch: null, changes: { os } });
  accept(state, { type: 'job-cancel', time: now, job: 1 });
  assert.notDeepEqual(everything(state), before);
  assert.deepEqual(everything(read_early), before);
  assert.deepEqual(everything(read_late), before);
});

test('a pinned state outlasts the installation of a snapshot', () => {
  const state = stateWith(init, instanceAdd('a'));
  const before = everything(state);
  const pinned = state.pin!();
  state.load(50, stateWith(init, instanceAdd('b')).entries());
  accept(state, instanceAdd('c'));
  assert.deepEqual(everything(pinned), before);
});
