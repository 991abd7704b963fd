import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createColdStartWatch } from './cold-start.ts';

/**
 * Sets up a cold start with three guests in the order dns, db, web. `db` is replicated to the site `dr`, and
 * `web` waits for `db`.
 */
function coldStart() {
  const guest = (uuid, ...tags) => ({ uuid, name: uuid, tags, admin_state: 'up', owner: { node: 'n1' } });
  const instances = [
    guest('dns', 'skein:priority:9'),
    guest('db', 'skein:priority:5', 'skein:start-wait:30'),
    guest('web'),
  ];
  const world = { now_ms: 0, answered: false, running: [], ready: [] };
  const tables = { cluster: { feature_level: 4 }, sites: { start_wait_s: 200 }, meta: {} };
  const state = {
    list: () => instances,
    get: (table, key) => (table === 'site_replicas' && key === 'db' ? { site: 'dr' } : tables[table]),
  };
  const env = { now_ms: () => world.now_ms, wall_s: () => 0, log: () => undefined };
  const propose = async (cold_start) => Object.assign(tables.meta, { cold_start });
  const watch = createColdStartWatch(
    { env, state, propose, stopped: () => false },
    {
      is_cold: true,
      live: () => new Map([['n1', { guests: world.running.map((uuid) => ({ uuid, state: 'running' })) }]]),
      answered: () => world.answered,
      readyGuests: async () => world.ready,
    },
  );
  return async (at_s, changes = {}) => {
    Object.assign(world, { now_ms: at_s * 1000, ...changes });
    await watch.look();
    await new Promise(setImmediate);
    return (await watch.look()).join();
  };
}

test('the answers of the other site and of the guest agent end the waits', async () => {
  const heldAt = coldStart();
  assert.equal(await heldAt(0), 'db,web');
  assert.equal(await heldAt(1, { answered: true }), 'web');
  assert.equal(await heldAt(2, { running: ['db'] }), 'web');
  assert.equal(await heldAt(4, { ready: ['db'] }), '');
});

test('each wait has its own timeout, also for a guest that never starts', async () => {
  const heldAt = coldStart();
  assert.equal(await heldAt(199), 'db,web');
  assert.equal(await heldAt(200), 'web');
  assert.equal(await heldAt(289), 'web');
  assert.equal(await heldAt(290), '');
});

test('a guest that has run is repaired without waiting for its turn', async () => {
  const heldAt = coldStart();
  await heldAt(0, { running: ['web'] });
  assert.equal(await heldAt(1, { running: [] }), 'db');
});
