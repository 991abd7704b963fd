import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../../ops/testing/fake-world.ts';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { withCapture } from './capture.ts';
import { createOpenCaptures } from './open-captures.ts';

test('a canceled capture frees its guest at once, but its step waits for the reader', async () => {
  const { state, addInstance } = createFakeWorld();
  const instance = state.get('instances', addInstance('web', { template: 'file' }));
  const ended: string[] = [];
  const nothing = async () => ({});
  const capture = {
    disks: async () => instance.disks,
    prepare: nothing,
    begin: nothing,
    check: nothing,
    serve: async () => [{}],
    end: async () => ended.push('capture'),
  };
  const hypervisors = new Map([[instance.hypervisor, { capture, list: async () => [instance] }]]);
  const captures = createOpenCaptures(createTestEnv().after);
  const world = { state, captures, node_uuid: instance.owner.node, drivers: { hypervisors } };
  const [canceled, reader] = [new AbortController(), Promise.withResolvers<void>()];
  const step = withCapture(world, instance, { signal: canceled.signal }, () => reader.promise);
  step.catch(() => ended.push('step'));
  await settled();
  canceled.abort(new Error('canceled'));
  await settled();
  assert.deepEqual(ended, ['capture']);
  await captures.awaitEnd(instance);
  reader.resolve();
  await assert.rejects(step, /canceled/);
});
