import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { most_problems, startProbeLoop } from './probe-loop.ts';

const problem = (id) => ({ id, kind: 'path-failing', severity: 'warning', text: id, remedy: '' });

function start(runs) {
  const env = createTestEnv();
  const host = { has_lease: true };
  const probes = Object.entries(runs).map(([name, run]) => ({
    name,
    every_ms: 60_000,
    run,
    follows_others: name === 'starts',
  }));
  const loop = startProbeLoop(probes, {
    env,
    scale: () => 1,
    mayRun: () => host.has_lease,
    changed: () => undefined,
  });
  const ids = () => loop.report().problems.map(({ id }) => id);
  return { env, host, loop, ids, isKnown: (name) => loop.report().checked[name] !== null };
}

test('a problem is reported when it is found twice, and is gone soon after its repair', async () => {
  let found = [problem('port')];
  const { env, ids, isKnown, loop } = start({ ports: async () => found });
  await env.advance(2_000);
  assert.deepEqual([ids(), isKnown('ports')], [[], false]);
  await env.advance(5_000);
  assert.deepEqual([ids(), isKnown('ports')], [['port'], true]);
  found = [];
  await env.advance(15_000);
  assert.deepEqual(ids(), []);
  loop.stop();
  assert.equal(env.timers, 0);
});

test('a probe that hangs loses its result, is not started again, and blocks neither a request nor another probe', async () => {
  let runs = 0;
  let found = [];
  const { env, ids, isKnown, loop } = start({
    share: () => (++runs === 1 ? Promise.resolve([]) : new Promise(() => undefined)),
    ports: async () => found,
  });
  await env.advance(2_000);
  assert.ok(isKnown('share'));
  await env.advance(110_000);
  assert.deepEqual([ids(), isKnown('share')], [['probe/share'], false]);
  found = [problem('port')];
  const requested = loop.refresh();
  await env.advance(6_000);
  assert.deepEqual([(await requested).problems.map(({ id }) => id), runs], [['probe/share', 'port'], 2]);
});

test('a failed probe, a shortened list and a host without a lease give no good result', async () => {
  const { env, host, ids, isKnown } = start({
    broken: () => Promise.reject(new Error('no')),
    many: async () => Array.from({ length: most_problems + 1 }, (_, at) => problem(`p${at}`)),
    good: async () => [],
  });
  await env.advance(10_000);
  assert.deepEqual(['broken', 'many', 'good'].map(isKnown), [false, false, true]);
  assert.equal(ids().length, 1 + most_problems);
  host.has_lease = false;
  await env.advance(60_000);
  assert.equal(isKnown('good'), false);
});

test('the start checks are repeated as soon as another probe finds something', async () => {
  let runs = 0;
  const { env, ids } = start({
    starts: async () => (++runs === 1 ? [] : [problem('disk')]),
    share: async () => [problem('share')],
  });
  await env.advance(7_000);
  assert.deepEqual(ids(), ['disk', 'share']);
});

test('a result is unknown from the first report after a change that it does not cover', async () => {
  const env = createTestEnv();
  let is_outdated = false;
  const probe = { name: 'starts', every_ms: 60_000, run: async () => [], isOutdated: () => is_outdated };
  const loop = startProbeLoop([probe], { env, scale: () => 1, mayRun: () => true, changed: () => undefined });
  await env.advance(2_000);
  is_outdated = true;
  loop.wake();
  assert.equal(loop.report().checked.starts, null);
  is_outdated = false;
  await env.advance(0);
  assert.notEqual(loop.report().checked.starts, null);
});
