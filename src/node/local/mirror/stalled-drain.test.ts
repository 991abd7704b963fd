/** The secondary dies while the hypervisor drains a guest's disks, at the end of a resync or for a backup. */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { accept, instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { createMirrorLoop } from './loop.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

const disk = 'disk-web1';

function resyncingState() {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const disks = command.disks.map((each) => ({ ...each, mirror }));
  const changes = { enabled_disk_templates: ['mirror'] };
  return stateWith(...three_nodes, { type: 'cluster-set', time: now, changes }, { ...command, disks });
}

for (const cause of ['the loop', 'a backup'])
  test(`in a drain by ${cause}, the guest continues after the usual write timeout, and the late answer is ignored`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
    const state = resyncingState();
    const gate = { role: 'primary', disk, epoch: 1, mode: 'relay', connected: true, reason: '' };
    const job = { disk, left_bytes: 0, since: 1 };
    const released = Promise.withResolvers<void>();
    const proposed: string[] = [];
    const asked_epochs = new Set<number>();
    let died_at: number | null = null;
    let stall_ms = Infinity;
    const waiting = () => (died_at === null || gate.mode === 'release' ? 0 : Date.now() - died_at);
    const driver = {
      async list() {
        if (died_at !== null) await released.promise;
        return [{ uuid: 'instance-web1', epoch: 1 }];
      },
      mirror: {
        async jobs(_name: string, drain: boolean) {
          const blocks = cause === 'the loop' ? drain : died_at === null;
          if (!blocks) return [{ ...job, state: died_at === null ? 'copying' : 'stopped' }];
          died_at = Date.now();
          await released.promise;
          await new Promise((resolve) => setTimeout(resolve, 10));
          return [{ ...job, state: 'in-sync' }];
        },
      },
    };
    const loop = createMirrorLoop({
      state,
      node_uuid: 'node-1',
      boot: 1,
      mayStart: () => null,
      env: {
        after(ms: number, run: () => void) {
          const timer = setTimeout(run, ms);
          return () => clearTimeout(timer);
        },
        now_ms: () => Date.now(),
        wall_s: () => now,
        log: () => undefined,
      },
      drivers: {
        hypervisors: new Map([['fake', driver]]),
        storage: new Map([['mirror', { info: async () => ({ path: '/replica' }) }]]),
        mirror: {
          status: async () => [{ ...gate, waiting_ms: waiting() }],
          identity: async () => ({ fingerprint: 'primary' }),
          withdrawn: async () => 1,
          lead: async ({ epoch }: { epoch: number }) => Object.assign(gate, { epoch }),
          async release(_disk: string, epoch: number) {
            assert.equal(epoch, 2);
            stall_ms = waiting();
            gate.mode = 'release';
            released.resolve();
          },
        },
      },
      async ask(_node: string, _method: string, { epoch }: { epoch: number }) {
        if (died_at === null) return { host: 'node-2' };
        asked_epochs.add(epoch);
        throw new Error('the node is unreachable');
      },
      async propose(command: Command) {
        proposed.push(command.type);
        accept(state, command);
      },
    } as unknown as MirrorLoopDeps);
    t.after(() => loop.stop());
    while (Date.now() < 20_000) {
      await new Promise((resolve) => setImmediate(resolve));
      t.mock.timers.tick(50);
    }
    assert.ok(stall_ms >= 2_000 && stall_ms <= 3_000, `the guest stalled for ${stall_ms} simulated ms`);
    assert.deepEqual(proposed, ['mirror-alone']);
    assert.deepEqual([...asked_epochs], [2]);
  });
