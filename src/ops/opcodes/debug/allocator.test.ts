import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAllocatorInput } from '../../../placement/formats/iallocator-format.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('each mode makes a message that hail reads, and has its answer', async () => {
  const world = createFakeWorld();
  world.addInstance('web.example.org', {});
  world.addInstance('db', { template: 'mirror' });
  lead(world, 1);
  const shape = { disk_template: 'sharedfile', disks: [{ size: 1024 }], nics: [{}], count: 2 };
  const ask = async (direction: string, mode: string, name: string, more = {}) =>
    String(await runOp(world, { OP_ID: 'OP_TEST_ALLOCATOR', direction, mode, name, ...shape, ...more }));
  for (const [mode, name, answer] of [
    ['allocate', 'new', /"result":\["n\d"\]/],
    ['multi-allocate', 'new', /\["new1",\["n\d"\]\]/],
    ['relocate', 'web', /"result":\["n\d"\]/],
    ['relocate', 'db', /"result":\["n3"\]/],
    ['allocate-secondary', 'db', /"success":false/],
    ['node-evacuate', 'web', /OP_INSTANCE_MIGRATE/],
    ['change-group', 'web', /1 instances failed/],
  ] as const) {
    const { request, cluster } = parseAllocatorInput(await ask('in', mode, name));
    assert.equal(request.type, mode);
    assert.deepEqual(cluster.instances.map(({ template }) => template).sort(), ['drbd', 'sharedfile']);
    assert.match(await ask('out', mode, name), answer);
  }
  assert.match(await ask('out', 'allocate', 'new', { memory: 2 ** 30 }), /"success":false/);
  assert.match(await ask('in', 'allocate', 'db'), /instance db already exists/);
  assert.match(await ask('in', 'relocate', 'nosuch'), /no instance.*nosuch/);
});
