import assert from 'node:assert/strict';
import { test } from 'node:test';
import { init, stateWith } from '../../../../config/testing/fixtures.ts';
import { cluster_params, cluster_shared } from '../../../../ops/opcodes/common/lookup.ts';
import { locksWithWaiters } from './lock-fields.ts';

test('a job is pending for a lock that it cannot share, unless it waits for another job', () => {
  const job = {
    ops: [{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: ['a'] }],
    priority: 0,
    depends: [],
    reason: [],
  };
  const jobs = [job, job, { ...job, depends: [{ job: -1, states: [] }] }];
  const state = stateWith(
    init,
    { type: 'job-submit', time: 1, request_id: 'r', jobs },
    { type: 'job-start', time: 1, job: 1, locks: [cluster_shared, cluster_params] },
  );
  assert.deepEqual(
    locksWithWaiters(state).map(({ pending }) => pending),
    [[], [['exclusive', ['job2']]]],
  );
});
