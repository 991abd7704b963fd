/** Tests that a job which waits for more than a few seconds reports what it waits for, and its timeout. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';

test('a shutdown tells its timeout while it lasts, and no longer', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const stopped = Promise.withResolvers<void>();
  const engine = lead(world, 1, { call: () => stopped.promise });
  const told: unknown[] = [];
  engine.onProgress(({ progress }) => told.push([progress.text, progress.eta_s]));
  const [id = 0] = world.submit([{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }]);
  await settle(world, () => told.length === 2);
  stopped.resolve();
  await settle(world, () => ended(world, id));
  world.advance(60_000);
  const text = 'waiting up to 120 s for instance web to shut down on node n1';
  assert.deepEqual(told, [
    [text, 115],
    [text, 110],
  ]);
});

test('a maintenance tells which node it waits for', async () => {
  const world = createFakeWorld();
  const told = new Set<string>();
  lead(world, 1).onProgress(({ progress }) => told.add(progress.text));
  world.submit([{ OP_ID: 'OP_MAINTENANCE_RUN', nodes: ['n2'], reboot_by: 'hand' }]);
  await settle(world, () => told.has('waiting up to 30 min for n2 to come back'), 20_000);
});
