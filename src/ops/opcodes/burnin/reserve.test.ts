import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { keepReserve } from './reserve.ts';

/** Places a test guest on n2 while an instance on n1 has a device of its pool. Returns the warnings. */
async function place(devices, stranded_nodes) {
  const { state } = createFakeWorld(3);
  const user = { owner: { node: node_uuid(1) } };
  const withUser = Object.create(state, {
    get: { value: (table, key) => state.get(table, key) },
    list: { value: (table) => state.list(table) },
    find: { value: (table, key) => (key === 'device l4' ? [user] : state.find(table, key)) },
  });
  const stranded = stranded_nodes.map((node_name) => ({ node_name, reasons: ['ml1 has no spare device'] }));
  const warnings = [];
  const ports = { placement: { report: async () => stranded } };
  const ctx = { state: withUser, ports, log: async (text) => warnings.push(text) };
  await keepReserve(ctx, { burnin: 'run', devices }, node_uuid(2));
  return warnings;
}

test('a test guest may borrow a spare device, with a warning', async () => {
  assert.deepEqual(await place([{ pool: 'l4' }], []), []);
  assert.deepEqual(await place([{ pool: 'l4' }], ['n1']), [
    'a test guest borrows a spare device on which N+1 depends: if node n1 failed meanwhile, ml1 has no spare device',
  ]);
});

test('a shortage that its devices cannot have caused still refuses a test guest', async () => {
  await assert.rejects(place([{ pool: 'l4' }], ['n1', 'n3']), /must not use the N\+1 reserve: if node n3/);
  await assert.rejects(place([{ pool: 't4' }], ['n1']), /must not use the N\+1 reserve/);
  await assert.rejects(place(undefined, ['n1']), /must not use the N\+1 reserve/);
});
