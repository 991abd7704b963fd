/**
 * Tests stopping an instance. The leftovers of a guest that the keeper has killed are cleaned up too, and
 * another instance with the same name is not touched.
 */

import assert from 'node:assert/strict';
import test from 'node:test';
import { instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { createOpenCaptures } from '../disks/open-captures.ts';
import { ballooning_off } from '../memory/testing/off.ts';
import { createOs, osRunOf, startInstance, stopInstance } from './instance.ts';

const generations = { advance: async () => undefined, aroundStop: (_uuid, stop) => stop() };
const controlGuest = <T>(_uuid: string, step: () => Promise<T>) => step();

const activation = {
  activate: async () => ({ kind: 'file', path: '/disk' }),
  deactivate: async () => undefined,
};
const context: ActionContext = { signal: new AbortController().signal, progress: () => undefined };
const args = { instance: 'uuid-1', name: 'web', hypervisor: 'fake', timeout_ms: 5_000 };

/**
 * Stops the instance on a host that runs guests with these UUIDs, and returns the calls that the driver
 * received.
 */
async function stopOn(uuids: readonly string[], more: { cleanup?: boolean; stuck?: boolean } = {}) {
  const { stuck = false, ...asked } = more;
  const stops: (readonly [string, number])[] = [];
  const driver = {
    list: async () => uuids.map((uuid) => ({ name: 'web', uuid })),
    async stop(name: string, timeout_ms: number) {
      stops.push([name, timeout_ms]);
      return [];
    },
    async cleanup(name: string) {
      if (stuck) throw new Error('in use');
      stops.push([name, -1]);
    },
  };
  const world = {
    state: { get: () => undefined },
    stopping: () => undefined,
    controlGuest,
    generations,
    drivers: { hypervisors: new Map([['fake', driver]]) },
    memory: ballooning_off,
  } as unknown as ActionWorld;
  return { ...(await stopInstance(world, { ...args, ...asked }, context)), stops };
}

test('a running guest is stopped with the requested timeout', async () => {
  assert.deepEqual(await stopOn(['uuid-1']), { was_running: true, stops: [['web', 5_000]] });
});

test('a guest that no longer runs is stopped without a timeout, to remove its leftovers', async () => {
  assert.deepEqual(await stopOn([]), { was_running: false, stops: [['web', 0]] });
});

test('a guest with the same name but another UUID is not stopped', async () => {
  assert.deepEqual(await stopOn(['uuid-2']), { was_running: false, stops: [] });
});

test('a stop cleans up on request, and reports whether the cleanup succeeded', async () => {
  const stops = [
    ['web', 5_000],
    ['web', -1],
  ];
  assert.deepEqual(await stopOn(['uuid-1'], { cleanup: true }), { was_running: true, cleaned: true, stops });
  const { cleaned } = await stopOn(['uuid-1'], { cleanup: true, stuck: true });
  assert.equal(cleaned, false);
  assert.deepEqual(await stopOn(['uuid-2'], { cleanup: true }), { was_running: false, stops: [] });
});

test('a repeated start of a mirrored guest may only reuse the running guest', async () => {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const disks = command.disks.map((disk) => ({ ...disk, mirror }));
  const enable = { enabled_disk_templates: ['mirror'] };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes: enable },
    {
      ...command,
      disks,
    },
  );
  const started: unknown[] = [];
  const driver = {
    list: async () => [{ name: 'web1', uuid: 'instance-web1', epoch: 1, state: 'running' }],
    start: async (_guest: unknown, options: unknown) => void started.push(options),
  };
  const storage = { info: async () => ({ exists: true, size: 1 << 20, path: '/disk' }), ...activation };
  const world = {
    state,
    node_uuid: 'node-1',
    boot: 1,
    controlGuest,
    generations,
    mayStart: () => null,
    captures: createOpenCaptures(() => assert.fail()),
    devices: { checkAgain: async () => undefined },
    drivers: {
      hypervisors: new Map([[command.instance.hypervisor, driver]]),
      storage: new Map([['mirror', storage]]),
    },
    memory: ballooning_off,
  } as unknown as ActionWorld;
  const call = { instance: 'instance-web1', epoch: 1, hvparams: {}, paused: false };
  await startInstance(world, call, context);
  assert.deepEqual(started, [{ paused: false, here: true }]);
});

test('an OS installation first stops a guest that has powered off, and refuses a running one', async () => {
  const state = stateWith(...three_nodes, instanceAdd('web1', 'file'));
  const { hypervisor } = state.list('instances')[0]!;
  const guest = { name: 'web1', uuid: 'instance-web1', state: 'shutdown' };
  const acts: string[] = [];
  const driver = { list: async () => [guest], stop: async () => void acts.push('stop') };
  const storage = { info: async () => ({ exists: true, size: 1 << 20, path: '/disk' }), ...activation };
  const world = {
    state,
    node_uuid: 'node-1',
    boot: 1,
    log_dir: '/log',
    generations,
    drivers: {
      hypervisors: new Map([[hypervisor, driver]]),
      storage: new Map([['file', storage]]),
      os: { create: async () => void acts.push('create') },
    },
    memory: ballooning_off,
  } as unknown as ActionWorld;
  const install = { instance: 'instance-web1', reinstall: true, osparams: {} };
  await createOs(world, install, context);
  assert.deepEqual(acts, ['stop', 'create']);
  guest.state = 'running';
  await assert.rejects(createOs(world, install, context), /web1 is still running on this host/);
  assert.equal(acts.length, 2);
});

test('a start whose step ended while it looked for its disks starts nothing', async () => {
  const state = stateWith(...three_nodes, instanceAdd('web1', 'file'));
  const { hypervisor } = state.list('instances')[0]!;
  const step = new AbortController();
  async function info() {
    step.abort();
    return { exists: true, size: 1 << 20, path: '/disk' };
  }
  const world = {
    state,
    node_uuid: 'node-1',
    boot: 1,
    controlGuest,
    generations,
    mayStart: () => null,
    captures: createOpenCaptures(() => assert.fail()),
    devices: { checkAgain: async () => undefined },
    drivers: {
      hypervisors: new Map([[hypervisor, { start: assert.fail }]]),
      storage: new Map([['file', { info, ...activation }]]),
    },
    memory: ballooning_off,
  } as unknown as ActionWorld;
  const call = { instance: 'instance-web1', epoch: 1, hvparams: {}, paused: false };
  await assert.rejects(startInstance(world, call, { ...context, signal: step.signal }), /was canceled/);
});

test('a guest does not start while an interrupted job still reads its disks', async () => {
  const state = stateWith(...three_nodes, instanceAdd('web1', 'file'));
  const { hypervisor } = state.list('instances')[0]!;
  const acts: string[] = [];
  let timeOut: () => void = assert.fail;
  const captures = createOpenCaptures((_delay_ms, fn) => {
    timeOut = fn;
    return () => undefined;
  });
  const storage = { info: async () => ({ exists: true, size: 1 << 20, path: '/disk' }), ...activation };
  const world = {
    state,
    node_uuid: 'node-1',
    boot: 1,
    controlGuest,
    generations,
    mayStart: () => null,
    captures,
    devices: { checkAgain: async () => undefined },
    drivers: {
      hypervisors: new Map([[hypervisor, { start: async () => void acts.push('start') }]]),
      storage: new Map([['file', storage]]),
    },
    memory: ballooning_off,
  } as unknown as ActionWorld;
  const reading = Promise.withResolvers<void>();
  void captures.run('instance-web1', () => reading.promise.then(() => acts.push('read')));
  const start = () =>
    startInstance(world, { instance: 'instance-web1', epoch: 1, hvparams: {}, paused: false }, context);
  const refused = start();
  timeOut();
  await assert.rejects(refused, /an interrupted job is still reading the disks of web1/);
  const started = start();
  setImmediate(reading.resolve);
  await started;
  assert.deepEqual(acts, ['read', 'start']);
});

test('an OS script does not get user data that is too large for its environment', () => {
  const osparams_private = { 'cloud-init-user-data': 'x'.repeat(256 << 10), password: 'secret' };
  const upgrade = { type: 'cluster-set', time: now, changes: { feature_level: 4 } } as const;
  const state = stateWith(...three_nodes, upgrade, instanceAdd('web1', 'diskless', { osparams_private }));
  const world = {
    state,
    unseal: String,
    log_dir: '/logs',
    env: { wall_s: () => now },
  } as unknown as ActionWorld;
  const run = osRunOf(world, { instance: 'instance-web1', reinstall: false, osparams: {} }, [], 'create');
  assert.deepEqual(Object.keys(run.osparams), ['password']);
});
