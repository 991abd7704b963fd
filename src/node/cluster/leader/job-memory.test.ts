import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { State, StateView } from '../../../config/api.ts';
import { accept, init, now, stateWith } from '../../../config/testing/fixtures.ts';
import type { SubmittedJob } from '../../../ops/engine/submission.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { checkJobMemory, createHistoryTrimmer } from './job-memory.ts';

const jobOf = (mib: number, project?: string): SubmittedJob => ({
  priority: 0,
  depends: [],
  reason: [],
  ...(project && { project }),
  ops: [{ OP_ID: 'OP_TEST_DELAY', comment: 'x'.repeat(mib * bytes_per_mib) }],
});

const withOpen = (...jobs: readonly SubmittedJob[]) => ({ find: () => jobs }) as unknown as StateView;

function submit(state: State, mib: number, request_id = `request-${state.index}`): number {
  return (accept(state, { type: 'job-submit', time: now, request_id, jobs: [jobOf(mib)] }) as number[])[0]!;
}

test('large jobs are refused beyond the limits of a project, of all projects and of the cluster', () => {
  const one = withOpen(jobOf(3.5, 'a'));
  assert.throws(() => checkJobMemory(one, [jobOf(1, 'a')]), {
    code: 'full',
    message: /this project .* 4 MiB/,
  });
  checkJobMemory(one, [jobOf(1, 'b')]);
  const all = withOpen(...['a', 'b', 'c', 'd'].map((project) => jobOf(3.9, project)));
  assert.throws(() => checkJobMemory(all, [jobOf(1, 'e')]), /all projects .* 16 MiB/);
  checkJobMemory(all, [jobOf(1)]);
  assert.throws(() => checkJobMemory(withOpen(jobOf(31.5)), [jobOf(1)]), /the cluster .* 32 MiB/);
});

test('an ordinary job is never refused for its size', () => {
  checkJobMemory(withOpen(jobOf(40, 'a')), [jobOf(0.01, 'a'), jobOf(0.01)]);
});

test('the oldest large jobs leave the history, unless the job that submitted them is unfinished', () => {
  const state = stateWith(init);
  const trim = createHistoryTrimmer({
    state,
    log: () => undefined,
    wall_s: () => now,
    propose: async (command) => accept(state, command),
    after: (_delay_ms, act) => {
      act();
      return () => undefined;
    },
  });
  function end(job: number): number {
    accept(state, { type: 'job-cancel', time: now + job, job });
    trim(state.index, state.takeChanges());
    return job;
  }
  const parent = submit(state, 0);
  const kept = [parent, end(submit(state, 0)), end(submit(state, 5, `job-${parent}-0-child`))];
  const large = Array.from({ length: 8 }, () => end(submit(state, 5)));
  assert.deepEqual(
    state.list('jobs').map(({ id }) => id),
    [...kept, ...large.slice(-5)],
  );
});
