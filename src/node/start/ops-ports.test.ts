import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Evidence } from '../../config/model.ts';
import { createState } from '../../config/store/state.ts';
import { init } from '../../config/testing/fixtures.ts';
import type { ReplicaApi } from '../../consensus/api.ts';
import { RpcError } from '../../mesh/mesh-types.ts';
import { direct_placement } from '../../ops/planning/placement-queue.ts';
import { createTestEnv } from '../../runtime/testing/env.ts';
import { CommandRefused } from '../cluster/leader/command-refused.ts';
import { createOpsPorts, proposeCommand } from './ops-ports.ts';

const key = { job: 1, op: 0, step: 0, undo: false };
const quiet = () => undefined;

function createRig(answer: (signal: AbortSignal | undefined, attempt: number) => Promise<unknown>) {
  const env = createTestEnv();
  const state = createState();
  assert.ok(state.apply(1, init).ok);
  const rig = { env, calls: [] as unknown[], evidence: null as Evidence | null, live: undefined };
  const ports = createOpsPorts({
    placement: direct_placement,
    env,
    state,
    replica: {} as ReplicaApi,
    mesh: {
      call: (_member, _method, params, options) => {
        rig.calls.push(params);
        return answer(options.signal, rig.calls.length);
      },
    },
    term: 3,
    live: () => rig.live,
    evidence: () => rig.evidence,
    barLease: () => quiet,
    memberRemoved: () => Promise.resolve(),
  });
  const abort = new AbortController();
  const call = (node = 'node-1') => ports.call(node, key, 5, 'os.create', {}, quiet, abort.signal);
  return Object.assign(rig, { call, abort, ports });
}

const frozen = (signal: AbortSignal | undefined) =>
  new Promise((_resolve, reject) => {
    signal?.addEventListener('abort', () => reject(new RpcError('canceled', 'given up')));
  });

test('a call is retried with the same key after every error that leaves its outcome unknown', async () => {
  const codes = ['unreachable', 'broken', 'timeout', 'busy', 'remote-busy', 'closed'];
  const rig = createRig(async (_signal, attempt) => {
    const code = codes[attempt - 1];
    if (code) throw new RpcError(code, code);
    return 'made';
  });
  const made = rig.call();
  await rig.env.advance(10_000);
  assert.equal(await made, 'made');
  assert.equal(new Set(rig.calls.map((call) => JSON.stringify(call))).size, 1);
  assert.equal(rig.env.timers, 0);
});

test('a call is not retried if the node answers with a failure or a refusal', async () => {
  for (const [code, expected] of [
    ['failed', 'failed'],
    ['refused', 'refused'],
    ['no-method', 'failed'],
  ] as const) {
    const rig = createRig(() => Promise.reject(new RpcError(code, 'no space')));
    await assert.rejects(rig.call(), { code: expected, message: 'no space' });
    assert.equal(rig.calls.length, 1);
  }
});

test('a call fails with node-lost if there is evidence of the loss, or the node is unknown', async () => {
  const rig = createRig(frozen);
  const lost = assert.rejects(rig.call(), {
    code: 'node-lost',
    message: /^T has passed$/,
  });
  await rig.env.advance(5_000);
  rig.evidence = { kind: 'horizon', text: 'T has passed' } as Evidence;
  await rig.env.advance(1_100);
  await lost;
  assert.equal(rig.calls.length, 1);
  await assert.rejects(rig.call('node-9'), { code: 'node-lost' });
  assert.equal(rig.env.timers, 0);
});

test('a call that begins just after a reboot waits until the new boot is recorded, but not for ever', async () => {
  const rig = createRig(async () => 'made');
  const rebooted = { kind: 'boot', text: 'node1 has rebooted' } as Evidence;
  rig.evidence = rebooted;
  const made = rig.call();
  await rig.env.advance(1_000);
  assert.equal(rig.calls.length, 0);
  rig.evidence = null;
  await rig.env.advance(200);
  assert.equal(await made, 'made');

  rig.evidence = rebooted;
  const lost = assert.rejects(rig.call(), { code: 'node-lost' });
  await rig.env.advance(5_200);
  await lost;
  assert.deepEqual([rig.calls.length, rig.env.timers], [1, 0]);
});

test('a call that may have reached a new boot is not given up while that boot is being recorded', async () => {
  const rig = createRig((signal, attempt) => (attempt === 1 ? frozen(signal) : Promise.resolve('made')));
  const made = rig.call().catch((error) => error.code);
  await rig.env.advance(100);
  rig.evidence = { kind: 'boot', text: 'node1 has rebooted' };
  await rig.env.advance(2_000);
  rig.evidence = null;
  await rig.env.advance(200);
  assert.equal(await made, 'made');
});

test('an abort ends the wait at once, also between two attempts', async () => {
  const rig = createRig(frozen);
  const canceled = assert.rejects(rig.call(), { code: 'canceled' });
  await rig.env.advance(10);
  rig.abort.abort();
  await canceled;
  const pausing = createRig(() => Promise.reject(new RpcError('broken', 'gone')));
  const second = assert.rejects(pausing.call(), { code: 'canceled' });
  await pausing.env.advance(5);
  pausing.abort.abort();
  await second;
  assert.equal(pausing.env.timers, 0);
});

test('a command that the state machine refuses throws CommandRefused with its code', async () => {
  const refused = { ok: false, error: { code: 'stale', message: 'too late' } };
  await assert.rejects(
    proposeCommand(
      { propose: async () => ({ index: 1, result: refused }) },
      { type: 'batch', time: 1, commands: [] },
    ),
    (error: Error) =>
      error instanceof CommandRefused && error.code === 'stale' && error.message === 'too late',
  );
});

test('cluster verify stops waiting for a silent node that is never declared lost', async () => {
  const rig = createRig(frozen);
  const verify = () => rig.ports.verifyNode('node-1', rig.abort.signal);
  const hung = assert.rejects(verify(), { code: 'failed', message: 'no answer within 300 s' });
  await rig.env.advance(302_000);
  await hung;
  rig.live = { age_ms: 11_000 };
  const silent = assert.rejects(verify(), { code: 'failed', message: 'no recent heartbeat' });
  await rig.env.advance(2_000);
  await silent;
  assert.equal(rig.env.timers, 0);
});
