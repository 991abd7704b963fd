import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { GuestRemains } from '../../../drivers/hypervisor/types.ts';
import { createRemainsLoop, type RemainsDeps } from './remains.ts';

const web = { name: 'web', uuid: 'u-web' };
const disk = { uuid: 'u-disk', dev_type: 'rbd', logical_id: ['rbd', 'image'], params: {} };

/** Sets up a node whose agent finds at its start that the process of the guest `web` has ended. */
function createRig() {
  const acts: string[] = [];
  const note = async (act: string) => void acts.push(act);
  const rig = {
    now_ms: 0,
    is_current: true,
    fails: false,
    remains: [web] as readonly GuestRemains[],
    running: [] as readonly GuestRemains[],
    steps: [] as readonly object[],
    instance: { ...web, hypervisor: 'kvm', admin_state: 'up', owner: { node: 'n1' }, disks: [disk.uuid] },
    exited: () => loop.exited('guest/web'),
    /** Advances the clock, and resolves with the actions that were taken meanwhile. */
    async after(seconds: number): Promise<readonly string[]> {
      for (let left = seconds; left > 0; left -= 1) {
        rig.now_ms += 1_000;
        loop.wake();
        await turn();
      }
      return acts.splice(0);
    },
  };
  const driver = {
    name: 'kvm',
    list: async () => rig.running,
    remains: {
      list: async () => rig.remains,
      disconnect: () => (rig.fails ? Promise.reject(new Error('ip failed')) : note('disconnect')),
    },
    cleanup() {
      rig.remains = [];
      return note('cleanup');
    },
  };
  const loop = createRemainsLoop({
    env: { now_ms: () => rig.now_ms, log: () => undefined },
    state: { get: (table: string) => (table === 'disks' ? disk : rig.instance), list: () => rig.steps },
    drivers: {
      hypervisors: new Map([['kvm', driver]]),
      storage: new Map([['rbd', { deactivate: () => note('deactivate') }]]),
    },
    node_uuid: 'n1',
    isCurrent: () => rig.is_current,
  } as unknown as RemainsDeps);
  return rig;
}

test('a host without a lease disconnects the guest, and releases the rest when it learns of the failover', async () => {
  const rig = createRig();
  rig.is_current = false;
  assert.deepEqual(await rig.after(60), ['disconnect']);
  rig.is_current = true;
  rig.instance.owner.node = 'n2';
  assert.deepEqual(await rig.after(60), ['deactivate', 'cleanup']);
});

test('a guest that is not restarted loses its disks but keeps its logs, each time that it is killed', async () => {
  const rig = createRig();
  for (let round = 0; round < 2; round += 1) {
    assert.deepEqual(await rig.after(5), ['disconnect']);
    assert.deepEqual(await rig.after(60), ['deactivate']);
    rig.exited();
  }
});

test('disks stay active for a job, for a restarted guest, and for an instance that is meant to be down', async () => {
  const changes: readonly ((rig: ReturnType<typeof createRig>) => unknown)[] = [
    (rig) => Object.assign(rig, { steps: [{ node: 'n1', args: { disks: [disk] } }] }),
    (rig) => Object.assign(rig, { remains: [], running: [web] }),
    (rig) => Object.assign(rig.instance, { admin_state: 'down' }),
  ];
  for (const change of changes) {
    const rig = createRig();
    await rig.after(2);
    change(rig);
    assert.deepEqual(await rig.after(60), []);
  }
});

test('the taps of a renamed instance are left to its next guest', async () => {
  const renamed = createRig();
  renamed.instance.name = 'www';
  assert.deepEqual(await renamed.after(60), []);
  const unknown = createRig();
  Object.assign(unknown, { is_current: false, running: [{ ...web, name: 'www' }] });
  assert.deepEqual(await unknown.after(60), []);
});

test('a failure is retried', async () => {
  const rig = createRig();
  Object.assign(rig, { is_current: false, fails: true });
  assert.deepEqual(await rig.after(5), []);
  rig.fails = false;
  assert.deepEqual(await rig.after(60), ['disconnect']);
});
