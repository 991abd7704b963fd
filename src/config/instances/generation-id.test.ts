import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { State } from '../api.ts';
import type { Command } from '../commands.ts';
import { hasGenerationId } from '../hypervisors/kvm-generation-id.ts';
import { accept, cluster, init, instanceAdd, now, stateWith } from '../testing/fixtures.ts';
import { generationId } from './generation-id.ts';

const add = instanceAdd('web', 'diskless', { admin_state: 'down' });
const { uuid } = add.instance;
const idOf = (state: State, key = uuid): string => generationId(cluster, state.get('instances', key)!);
const overwrite = (time: number): Command => ({
  type: 'instance-overwrite',
  time,
  uuid,
  if_epoch: 1,
  by: 'a restore',
});
const level = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: now,
  changes: { feature_level },
});

test('the formula is fixed, and a rename keeps the ID', () => {
  const rename: Command = { type: 'instance-rename', time: now + 9, uuid, if_epoch: 1, name: 'www' };
  for (const state of [stateWith(init, add), stateWith(init, add, rename)])
    assert.equal(idOf(state), 'e176266c-df0a-a2db-3703-9f9d6c805dfc');
});

test('the ID is new as soon as an overwrite begins, also if the clock stands still or goes back', () => {
  const state = stateWith(init, add);
  const ids = new Set([idOf(state)]);
  for (const time of [now, now, now - 60, now]) {
    accept(state, overwrite(time));
    ids.add(idOf(state));
  }
  assert.equal(ids.size, 5);
});

test('a copy has another ID, also under the same UUID in another cluster or after a removal', () => {
  const state = stateWith(init, add, instanceAdd('copy', 'diskless', { original_uuid: uuid }));
  const ids = [
    idOf(state),
    idOf(state, 'instance-copy'),
    generationId({ uuid: 'other' }, state.get('instances', uuid)!),
  ];
  accept(state, { type: 'instance-remove', time: now, uuid, if_epoch: 1 });
  accept(state, { ...add, time: now + 9 });
  assert.equal(new Set([...ids, idOf(state)]).size, 4);
});

test('the state has no trace of it below level 6', () => {
  for (const commands of [
    [level(5), overwrite(now)],
    [overwrite(now), level(5)],
  ])
    assert.ok(!('rewound_at' in stateWith(init, add, ...commands).get('instances', uuid)!));
});

test('the device is left out where it cannot work', () => {
  assert.ok(!hasGenerationId({}));
  for (const machine_version of ['', 'q35', 'pc-i440fx-2.12', 'pc-q35-10.0'])
    assert.ok(hasGenerationId({ vmgenid: true, machine_version }), machine_version);
  for (const params of [
    { acpi: false },
    { machine_version: 'microvm' },
    { machine_version: 'pc-i440fx-2.4' },
    { kvm_extra: '-device vmgenid' },
  ])
    assert.ok(!hasGenerationId({ vmgenid: true, ...params }), JSON.stringify(params));
});
