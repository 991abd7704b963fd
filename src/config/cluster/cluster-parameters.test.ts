import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { default_ha } from '../defaults.ts';
import { known_levels } from '../levels.ts';
import { accept, init, refuses, stateWith, now as time } from '../testing/fixtures.ts';
import { cluster_parameter_list, clusterParameter } from './cluster-parameters.ts';
import { cluster_fields, haParams } from './cluster-schemas.ts';

const set = (changes: object): Command => ({ type: 'cluster-set', time, changes });

test('every row has a valid default, a known level and a way to change it', () => {
  assert.ok(haParams.safeParse(default_ha).success);
  for (const [name, row] of cluster_parameter_list) {
    if (name !== 'ha') assert.ok(cluster_fields[name].safeParse(row.default).success, name);
    if (row.level !== undefined) assert.ok(row.optional && row.level <= known_levels.newest, name);
    assert.ok(row.changed_with ?? row.flag, name);
  }
});

test('a parameter with a level is refused below it, and is not stored while it has its default', () => {
  const values = { install_image: '/a', zeroing_image: '/b', uid_pool: [[7, 9]] };
  for (const [name, value] of Object.entries(values) as [keyof typeof values, unknown][]) {
    const state = stateWith(init, set({ feature_level: 1 }));
    const cluster = () => state.get('cluster', 'cluster')!;
    const unset = clusterParameter(cluster(), name);
    refuses(state, set({ [name]: value }), 'invalid', new RegExp(`${name} needs feature level 2`));
    accept(state, set({ feature_level: 2, [name]: value }));
    assert.deepEqual(clusterParameter(cluster(), name), value);
    refuses(state, set({ feature_level: 1 }), 'in-use', new RegExp(name));
    accept(state, set({ [name]: unset }));
    assert.equal(name in cluster(), false);
    accept(state, set({ feature_level: 1 }));
  }
});
