import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';
import { create } from '../../../testing/scenario.ts';

const surveyOf = (settings: object, ...names: string[]) => ({
  OP_ID: 'OP_INSTANCE_MULTI_ALLOC',
  instances: names.map((instance_name) => ({ ...create, no_install: true, instance_name, ...settings })),
  skein_import_via: 'n1',
  dry_run: true,
});

test('the survey of an import adds up the memory on a named node, and creates nothing', async (t) => {
  const world = createFakeWorld();
  t.after(lead(world, 1).stop);
  const memory = Math.floor(world.ports().live(node_uuid(2))!.free_memory_mib * 0.6);
  await runOp(world, surveyOf({ beparams: { memory } }, 'web'));
  assert.equal(world.job(1).status, 'success');
  assert.match(String(await runOp(world, surveyOf({ beparams: { memory } }, 'web', 'web-test'))), /memory/);
  assert.deepEqual(world.state.list('instances'), []);
});
