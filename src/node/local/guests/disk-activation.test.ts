import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceAdd, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { createOpenCaptures } from '../disks/open-captures.ts';
import { ballooning_off } from '../memory/testing/off.ts';
import { deactivateIfElsewhere } from './disk-activation.ts';
import { cleanupInstance, createOs, startInstance, stopInstance } from './instance.ts';
import { unreceiveInstance } from './migration.ts';

const context = { signal: new AbortController().signal, progress: () => undefined };
const instance = 'instance-web1';

function setUp(node_uuid = 'node-1') {
  const state = stateWith(...three_nodes, instanceAdd('web1', 'sharedfile'));
  const { hypervisor } = state.list('instances')[0]!;
  const calls: string[] = [];
  const note = (call: string) => async () => void calls.push(call);
  const storage = {
    info: async () => ({ exists: true, size: 1 << 20, path: 'vg/web1' }),
    async activate(_disk: unknown, use: string) {
      calls.push(`activate ${use}`);
      return { kind: 'block', path: '/dev/web1' };
    },
    deactivate: note('deactivate'),
  };
  const driver = {
    list: async () => [],
    start: async ({ disks }: { disks: { path: string }[] }) => void calls.push(`start ${disks[0]?.path}`),
    stop: note('stop'),
    cleanup: note('cleanup'),
  };
  const world = {
    state,
    node_uuid,
    boot: 1,
    log_dir: '/log',
    mayStart: () => null,
    stopping: () => undefined,
    controlGuest: <T>(_uuid: string, step: () => Promise<T>) => step(),
    generations: { advance: async () => undefined, aroundStop: (_uuid, stop) => stop() },
    env: { log: (_level: string, message: string) => void calls.push(message) },
    drivers: {
      hypervisors: new Map([[hypervisor, driver]]),
      storage: new Map([['sharedfile', storage]]),
      os: { create: () => Promise.reject(new Error('the script failed')) },
    },
    memory: ballooning_off,
    captures: createOpenCaptures(() => assert.fail()),
    devices: { checkAgain: async () => undefined },
  } as unknown as ActionWorld;
  return { world, calls, storage, guest: { instance, name: 'web1', hypervisor } };
}

test('a guest starts from its activated disks, which are deactivated after a stop and after a clean-up', async () => {
  const { world, calls, guest } = setUp();
  await startInstance(world, { instance, epoch: 1, hvparams: {}, paused: false }, context);
  await stopInstance(world, { ...guest, timeout_ms: 0 }, context);
  await cleanupInstance(world, guest, context);
  assert.deepEqual(calls, [
    'activate exclusive',
    'start /dev/web1',
    'stop',
    'deactivate',
    'cleanup',
    'deactivate',
  ]);
});

test('a failed installation deactivates the disks', async () => {
  const { world, calls } = setUp();
  await assert.rejects(
    createOs(world, { instance, reinstall: true, osparams: {} }, context),
    /script failed/,
  );
  assert.deepEqual(calls, ['activate exclusive', 'deactivate']);
});

test('a rolled-back migration deactivates the disks on the target', async () => {
  const { world, calls } = setUp('node-2');
  await unreceiveInstance(world, { instance, name: 'web1', epoch: 2, disks: [] }, context);
  assert.deepEqual(calls, ['cleanup', 'deactivate']);
});

test('a stop succeeds even if a disk cannot be deactivated', async () => {
  const { world, calls, storage, guest } = setUp();
  storage.deactivate = () => Promise.reject(new Error('busy'));
  await stopInstance(world, { ...guest, timeout_ms: 0 }, context);
  assert.deepEqual(calls, ['stop', 'cannot deactivate a disk']);
});

test('clean-up outside a job leaves the disks of the owner active', async () => {
  for (const [node, expected] of [
    ['node-1', []],
    ['node-2', ['deactivate']],
  ] as const) {
    const { world, calls } = setUp(node);
    await deactivateIfElsewhere(world, instance);
    assert.deepEqual(calls, expected);
  }
});
