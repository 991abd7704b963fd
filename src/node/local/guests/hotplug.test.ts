/** A node measures its own capacity before it lets a running guest grow. */

import assert from 'node:assert/strict';
import test from 'node:test';
import { stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { MayAdd } from '../../../drivers/hypervisor/types.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { ballooning_off } from '../memory/testing/off.ts';
import { resizeInstance } from './hotplug.ts';

const context: ActionContext = { signal: new AbortController().signal, progress: () => undefined };

/** A guest with 1 vCPU and 100 MiB, on a node with 2 CPUs and 500 MiB free that runs 6 vCPUs. */
function resize(vcpus: number, memory_mib: number, refusal: string | null = null, epoch = 1) {
  const from = (now: number) => async (_name: string, total: number, mayAdd: MayAdd) =>
    (await mayAdd(total - now)) ?? 'added';
  const driver = {
    list: async () => [
      { uuid: 'web', epoch, vcpus: 1 },
      { uuid: 'other', epoch: 1, vcpus: 5 },
    ],
    resources: async () => ({ cpus: 2, free_memory_mib: 500 }),
    resize: { vcpus: from(1), memory: from(100) },
  };
  const state = stateWith(...three_nodes);
  const instance = { name: 'web', hypervisor: 'kvm', owner: { node: 'here', boot: 1, epoch: 1 } };
  const world = {
    node_uuid: 'here',
    boot: 1,
    drivers: { hypervisors: new Map([['kvm', driver]]) },
    state: {
      get: (table: 'cluster' | 'instances', key: string) =>
        table === 'instances' ? instance : state.get(table, key),
    },
    memory: ballooning_off,
  } as unknown as ActionWorld;
  const wishes = { vcpus: { total: vcpus, refusal }, memory: { total: memory_mib, refusal } };
  return resizeInstance(world, { instance: 'web', epoch: 1, ...wishes }, context);
}

test('a guest grows up to the free memory and the vCPU ratio, unless the job has refused', async () => {
  assert.deepEqual(await resize(3, 600), { vcpus: 'added', memory: 'added' });
  assert.deepEqual(await resize(4, 601), {
    vcpus: "its node would run 9 vCPUs, and the instance policy's vCPU ratio allows 8",
    memory: 'its node has only 500 MiB of free memory',
  });
  assert.deepEqual(await resize(2, 200, 'no'), { vcpus: 'no', memory: 'no' });
});

test('a guest of another epoch is left alone', async () => {
  assert.equal(await resize(2, 200, null, 2), null);
});
