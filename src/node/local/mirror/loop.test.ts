/** Tests that obsolete replicas are deleted, but never a new replica that has taken their place. */

import assert from 'node:assert/strict';
import test from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { accept, instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { realAfter } from '../../../runtime/real-after.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { guardVolumes } from '../../base/host/volume-guard.ts';
import { createMirrorLoop } from './loop.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

const disk = 'disk-web1';
const gone: Command = { type: 'mirror-copy-gone', time: now, disk, node: 'node-2' };

/** Runs the loop on the host of a former secondary replica until it is idle, and returns its actions. */
async function removedBy(whileForgetting: Command | null): Promise<readonly string[]> {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const disks = command.disks.map((each) => ({ ...each, mirror }));
  const changes = { enabled_disk_templates: ['mirror'] };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes },
    { ...command, disks },
    { type: 'mirror-secondary', time: now, uuid: 'instance-web1', if_epoch: 1, node: null },
  );
  const acts: string[] = [];
  let end: () => void = () => undefined;
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const loop = createMirrorLoop({
    state,
    node_uuid: 'node-2',
    boot: 1,
    mayStart: () => null,
    env: { after: realAfter, now_ms: () => 0, wall_s: () => now, log: () => undefined },
    ask: async (node) => [{ id: disk, node, generation: 0, owner_epoch: 1, problem: null }],
    drivers: { hypervisors: new Map() },
    volumes: guardVolumes({
      mirror: {
        async forget() {
          acts.push('forget');
          if (whileForgetting !== null) accept(state, whileForgetting);
          // Only promises that resolve immediately follow, so the loop is done by the next turn of the event
          // loop.
          setImmediate(end);
        },
      },
      storage: new Map([['mirror', { remove: async () => void acts.push('remove') }]]),
    } as unknown as Drivers),
    async propose(proposed: Command) {
      acts.push(proposed.type);
      accept(state, proposed);
    },
  } as unknown as MirrorLoopDeps);
  await ended;
  loop.stop();
  return acts;
}

test('a stale replica is removed, and the removal is recorded in the Raft log', async () => {
  assert.deepEqual(await removedBy(null), ['forget', 'remove', 'mirror-copy-gone']);
});

test('a replica is not removed if its removal is already recorded, because it may be a new one', async () => {
  assert.deepEqual(await removedBy(gone), ['forget']);
});

test('the gate is not told of a disk until the guest has that disk', async () => {
  const command = instanceAdd('web1', 'mirror', { disks: [disk, 'disk-new'] });
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const [first] = command.disks;
  const disks = [first!, { ...first!, uuid: 'disk-new', logical_id: ['file:loop', '/new'] }].map((each) => ({
    ...each,
    mirror,
  }));
  const changes = { enabled_disk_templates: ['mirror'] };
  const state = stateWith(...three_nodes, { type: 'cluster-set', time: now, changes }, { ...command, disks });
  const led = new Set<string>();
  const guest = { uuid: 'instance-web1', name: 'web1', epoch: 1, state: 'running' };
  const has = [disk];
  const loop = createMirrorLoop({
    state,
    node_uuid: 'node-1',
    boot: 1,
    mayStart: () => null,
    env: { after: () => () => undefined, now_ms: () => 0, wall_s: () => now, log: () => undefined },
    drivers: {
      hypervisors: new Map([
        [
          'fake',
          {
            list: async () => [guest],
            mirror: {
              jobs: async () => has.map((uuid) => ({ disk: uuid, state: 'none', left_bytes: 0, since: 0 })),
            },
          },
        ],
      ]),
      mirror: {
        // The gate reports a future epoch, so the loop does nothing more with these disks.
        status: async () =>
          [...led].map((each) => ({ role: 'primary', disk: each, epoch: 2, mode: 'hold', waiting_ms: 0 })),
        withdrawn: async () => 0,
        lead: async (spec: { readonly disk: string }) => void led.add(spec.disk),
      },
      storage: new Map([['mirror', { info: async () => ({ path: '/copy' }) }]]),
    },
  } as unknown as MirrorLoopDeps);
  const turns = async () => {
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
  };
  await turns();
  assert.deepEqual([...led], [disk]);
  has.push('disk-new');
  loop.wake();
  await turns();
  loop.stop();
  assert.deepEqual([...led], [disk, 'disk-new']);
});

test('a hypervisor that cannot mirror disks is reported as a problem of the resync', async () => {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const disks = command.disks.map((each) => ({ ...each, mirror }));
  const changes = { enabled_disk_templates: ['mirror'] };
  const state = stateWith(...three_nodes, { type: 'cluster-set', time: now, changes }, { ...command, disks });
  const driver = {
    name: 'fake',
    list: async () => [{ uuid: 'instance-web1', epoch: 1 }],
  };
  const loop = createMirrorLoop({
    state,
    node_uuid: 'node-1',
    boot: 1,
    mayStart: () => null,
    env: { after: () => () => undefined, now_ms: () => 0, wall_s: () => now, log: () => undefined },
    drivers: { hypervisors: new Map([['fake', driver]]), mirror: { status: async () => [] } },
  } as unknown as MirrorLoopDeps);
  await new Promise((resolve) => setImmediate(resolve));
  loop.stop();
  assert.deepEqual(
    loop.progress().map(({ problem }) => problem),
    ['hypervisor fake copies no disks'],
  );
});
