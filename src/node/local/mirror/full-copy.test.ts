/**
 * Tests that a secondary replica whose writes fail is retried with a back-off, because each attempt stalls
 * the guest.
 */

import assert from 'node:assert/strict';
import test from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { accept, instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { withInfo } from '../../../errors/error-info.ts';
import { releasedInfo } from '../../../errors/released-messages.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { FollowAsk } from '../../base/peer-calls.ts';
import { createMirrorLoop } from './loop.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';
import { writeProblem } from './write-problem.ts';

const disk = 'disk-web1';

/**
 * Sets up a guest on node-1 whose secondary replica on node-2 can run out of space, although node-2 agrees to
 * replicate.
 */
function fullSecond() {
  const env = createTestEnv();
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes: { enabled_disk_templates: ['mirror'] } },
    { ...command, disks: command.disks.map((each) => ({ ...each, mirror })) },
  );
  const world = {
    full: false,
    refusal: '',
    attempts_ms: [] as number[],
    asks: [] as FollowAsk[],
    withdrawn: 0,
  };
  const gate = { role: 'primary', disk, epoch: 1, mode: 'release', connected: true, since_ms: env.now_ms() };
  const waits = () => gate.mode === 'relay' && world.full;
  const status = () => ({
    ...gate,
    waiting_ms: waits() ? env.now_ms() - gate.since_ms : 0,
    reason: waits() ? 'replica: the export answered error 28' : '',
  });
  const set = (mode: string, epoch: number) => Object.assign(gate, { mode, epoch, since_ms: env.now_ms() });
  const kvm = {
    name: 'fake',
    list: async () => [{ name: 'web1', uuid: 'instance-web1', epoch: 1, state: 'running' }],
    mirror: {
      jobs: async () => {
        const state = gate.mode !== 'relay' ? 'stopped' : world.full ? 'copying' : 'in-sync';
        return [{ disk, state, left_bytes: 4096, since: 1 }];
      },
      resume: async () => undefined,
    },
  };
  const loop = createMirrorLoop({
    env,
    state,
    node_uuid: 'node-1',
    boot: 1,
    mayStart: () => null,
    drivers: {
      hypervisors: new Map([['fake', kvm]]),
      storage: new Map([['mirror', { info: async () => ({ path: '/disk' }) }]]),
      mirror: {
        status: async () => [status()],
        identity: async () => ({ port: 1, fingerprint: 'f' }),
        withdrawn: async () => world.withdrawn,
        lead: async ({ epoch }: { epoch: number }) => void (epoch > gate.epoch && set('hold', epoch)),
        release: async (_disk: string, epoch: number) => void set('release', epoch),
        async relay(_disk: string, epoch: number) {
          world.withdrawn = epoch;
          world.attempts_ms.push(env.now_ms());
          set('relay', epoch);
        },
      },
    },
    async ask(_node: string, _method: string, params: FollowAsk) {
      world.asks.push(params);
      if (world.refusal !== '') throw withInfo(new Error(world.refusal), releasedInfo(world.refusal));
      return { host: 'node2', port: 1, fingerprint: 'g' };
    },
    propose: async (proposed: Command) => void accept(state, proposed),
  } as unknown as MirrorLoopDeps);
  return { env, state, world, loop };
}

test('a resync to a full secondary reports the cause, backs off, and ends once there is space', async () => {
  const { env, state, world, loop } = fullSecond();
  const in_sync = () => state.get('disks', disk)?.mirror?.in_sync;
  await env.advance(5_000);
  assert.deepEqual(in_sync(), ['node-1', 'node-2']);
  assert.ok(world.asks.every(({ failed }) => failed === undefined));
  world.asks.length = 0;
  world.attempts_ms.length = 0;

  world.full = true;
  await env.advance(5_000);
  assert.deepEqual(in_sync(), ['node-1'], 'the guest goes on alone');
  assert.deepEqual(loop.progress(), [{ disk, left_bytes: 4096, problem: 'no space left on device' }]);
  await env.advance(600_000);
  const rests_s = world.attempts_ms.slice(1).map((at, n) => (at - world.attempts_ms[n]!) / 1000);
  assert.ok(rests_s.length >= 5 && rests_s.length <= 8, `rests of ${rests_s.join(', ')} s`);
  for (const [n, rest_s] of rests_s.entries())
    assert.ok(rest_s >= 2 ** (n + 2), `rests of ${rests_s.join(', ')} s`);
  assert.ok(
    world.asks.every(({ failed }) => failed === true),
    'its host is to look for room first',
  );

  world.full = false;
  await env.advance(310_000);
  assert.equal(in_sync()?.length, 2);
  assert.deepEqual(loop.progress(), []);
  loop.stop();
});

test('a secondary that cannot write for ten minutes is reported as failing repeatedly', async () => {
  const { env, world, loop } = fullSecond();
  world.refusal = 'no answer';
  await env.advance(30_000);
  // A secondary that does not answer is at first reported only as a stall.
  assert.deepEqual(loop.progress(), [{ disk, left_bytes: 4096, stalled: true, stall_cause: 'no answer' }]);
  world.refusal = '"/disk" cannot be written: EROFS: read-only file system';
  await env.advance(590_000);
  const told = { disk, left_bytes: 4096, problem: 'its file system is read-only' };
  assert.deepEqual(loop.progress(), [told]);
  await env.advance(20_000);
  assert.deepEqual(loop.progress(), [{ ...told, keeps_failing: 1 }]);
  loop.stop();
});

test('only an error that the secondary has returned counts as a write problem', () => {
  assert.equal(writeProblem('replica: the export answered error 28'), 'no space left on device');
  assert.equal(writeProblem('replica: the export answered error 77'), 'error 77');
  assert.equal(writeProblem('the peer hung up'), '');
});

test('a replica keeps failing although it gets back in sync between its failures', async () => {
  const { env, state, world, loop } = fullSecond();
  async function failAfter(healthy_ms: number): Promise<number | undefined> {
    world.full = false;
    await env.advance(healthy_ms);
    assert.equal(state.get('disks', disk)?.mirror?.in_sync.length, 2);
    assert.deepEqual(loop.progress(), []);
    world.full = true;
    await env.advance(3_500);
    return loop.progress()[0]!.keeps_failing;
  }
  for (let round = 0; round < 5; round++) assert.equal(await failAfter(120_000), undefined);
  assert.equal(await failAfter(120_000), 1);
  world.full = false;
  await env.advance(20_000);
  assert.equal(loop.progress()[0]?.keeps_failing, 1, 'repair has time to act');
  assert.equal(await failAfter(480_000), undefined, 'a long time without errors ends the series');
  loop.stop();
});

test('a secondary that does not answer for ten minutes is reported as failing repeatedly', async () => {
  const { env, world, loop } = fullSecond();
  world.refusal = 'no answer';
  await env.advance(590_000);
  assert.equal(loop.progress()[0]?.keeps_failing, undefined);
  await env.advance(20_000);
  assert.equal(loop.progress()[0]?.keeps_failing, 1);
  loop.stop();
});
