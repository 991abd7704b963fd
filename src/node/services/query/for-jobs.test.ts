/**
 * Tests that queries run as jobs reveal no secrets. Their answers are tested in
 * sim/cluster/runs/queue-methods.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { answerJob } from './for-jobs.ts';
import { fieldsOf } from './query.ts';

test('no field that a job may ask for has a private value, be it sealed', () => {
  const fake = createFakeWorld();
  const changes = { osparams_private_cluster: { noop: { password: 'sealed:hush' } } };
  fake.apply({ type: 'cluster-set', time: 1, changes });
  const live = new Map([[node_uuid(1), { ...fake.ports({}).live(node_uuid(1))!, os: ['noop'] }]]);
  const world = { state: fake.state, live, leader: 1, voters: [1], wall_s: 1 };
  const all = (what: 'cluster' | 'os') =>
    answerJob(world, {
      form: 'cells',
      what,
      fields: fieldsOf(what, null).map(({ name }) => name),
      filter: null,
    });
  const told = JSON.stringify([all('cluster'), all('os'), answerJob(world, { form: 'info' })]);
  assert.match(told, /"password":/);
  assert.doesNotMatch(told, /hush/);
});
