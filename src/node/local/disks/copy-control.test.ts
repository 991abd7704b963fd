import assert from 'node:assert/strict';
import { test } from 'node:test';
import { copying } from './copy-control.ts';

const mib = 1 << 20;

function begin(t, cluster, rate_mib_s = undefined) {
  const seen = { now_ms: 0, eta_s: undefined };
  const env = {
    now_ms: () => seen.now_ms,
    after(delay_ms, callback) {
      seen.now_ms += delay_ms;
      queueMicrotask(callback);
      return () => undefined;
    },
  };
  const ctx = { signal: t.signal, progress: ({ eta_s }) => Object.assign(seen, { eta_s }) };
  return {
    seen,
    ...copying({ env, state: { get: () => cluster } }, ctx, 'copying', 1_000 * mib, rate_mib_s),
  };
}

test('a copy follows the limit of the cluster as it changes, unless it has its own', async (t) => {
  const cluster = {};
  const [usual, own] = [begin(t, cluster), begin(t, cluster, 1)];
  await usual.pace(10 * mib);
  cluster.copy_rate = 5;
  await Promise.all([usual.pace(10 * mib), own.pace(10 * mib)]);
  assert.deepEqual([usual.seen.now_ms, own.seen.now_ms], [2_000, 10_000]);
});

test('the time that is left follows the data that is left', (t) => {
  const { seen, progress } = begin(t, {});
  progress(mib, { done_bytes: mib, left_bytes: 29 * mib });
  assert.equal(seen.eta_s, null);
  seen.now_ms = 5_000;
  progress(10 * mib, { done_bytes: 10 * mib, left_bytes: 20 * mib });
  assert.equal(seen.eta_s, 10);
});
