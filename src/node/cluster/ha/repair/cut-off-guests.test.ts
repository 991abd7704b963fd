import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextStep } from './cut-off-guests.ts';

const now_s = 10_000;
const job = (op, status, ago_s) => ({
  ops: [{ input: { OP_ID: `OP_INSTANCE_${op}` } }],
  status,
  cancel_requested: false,
  received_timestamp: now_s - ago_s,
  end_timestamp: status === 'running' ? null : now_s - ago_s,
});
const step = (waited_s, { is_urgent = false, justifies_restart = true, ...rest } = {}) =>
  nextStep(
    {
      cut_off: { reason: '', is_urgent, justifies_restart },
      waited_ms: 1000 * waited_s,
      may_migrate: true,
      may_fail_over: true,
      jobs: [],
      ...rest,
    },
    10_000,
    now_s,
  );

test('a short loss moves nothing, and a restart waits longer than a migration', () => {
  assert.deepEqual([step(5), step(10), step(300)], [null, 'migrate', 'migrate']);
  assert.deepEqual([step(30, { may_migrate: false }), step(40, { may_migrate: false })], [null, 'restart']);
});

test('a failed migration is followed by a restart only if the policy allows it and the guest is of no use', () => {
  const jobs = [job('MIGRATE', 'error', 30)];
  assert.equal(step(60, { jobs }), 'restart');
  assert.equal(step(60, { jobs, may_fail_over: false }), 'migrate');
  assert.equal(step(60, { jobs, justifies_restart: false }), 'migrate');
  assert.equal(step(60, { may_migrate: false, justifies_restart: false }), null);
});

test('a migration is given up only on a host that has lost the primary network', () => {
  const jobs = [job('MIGRATE', 'running', 13)];
  assert.equal(step(0, { is_urgent: true }), 'migrate');
  assert.equal(step(11, { is_urgent: true, jobs }), null);
  assert.equal(step(13, { is_urgent: true, jobs }), 'cancel');
  assert.equal(step(13, { is_urgent: true, jobs: [job('MIGRATE', 'canceled', 0)] }), 'restart');
  assert.equal(step(13, { is_urgent: true }), 'restart');
  assert.equal(step(13, { is_urgent: true, jobs, may_fail_over: false }), null);
  assert.equal(step(600, { jobs }), null);
});

test('each move and each failure lengthens the delay', () => {
  const moved = (...ago) => ({ jobs: ago.map((ago_s) => job('MIGRATE', 'success', ago_s)) });
  assert.deepEqual(
    [step(60, moved(50)), step(60, moved(70)), step(60, moved(70, 200))],
    [null, 'migrate', null],
  );
  const failed = (ago_s) => ({ jobs: [job('FAILOVER', 'error', ago_s), job('MIGRATE', 'error', ago_s)] });
  assert.deepEqual([step(60, failed(15)), step(60, failed(25))], [null, 'migrate']);
});
