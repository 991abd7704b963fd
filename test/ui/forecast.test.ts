/** How a dialog sums up the cluster's dry runs, and which options it offers after a refusal. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { because } from '../../src/errors/error-info.ts';
import type { DryRunAnswer } from '../../src/ops/engine/dry-run-answer.ts';
import { checksOf, forecastOf, no_answer } from '../../ui/actions/forecast.ts';
import { overridesOf } from '../../ui/actions/overrides.ts';
import { parsePairs } from '../../ui/instances/form-values.ts';
import { protectAction } from '../../ui/instances/protect-action.ts';
import { removeNetwork } from '../../ui/networks/actions.ts';
import { removeNode } from '../../ui/nodes/actions.ts';

const accepted: DryRunAnswer = { ...no_answer, verdict: 'accepted' };
const refused = (message: string, info = because('other')): DryRunAnswer => ({
  ...no_answer,
  verdict: 'refused',
  refusal: { message, ...info },
});

test('an action is refused only if none of its jobs would succeed', () => {
  assert.equal(forecastOf([[accepted, refused('in use')]]).refusal?.text, 'in use');
  const { refusal, notes } = forecastOf([[accepted], [refused('web2 is stopped')]]);
  assert.deepEqual([refusal, notes], [null, ['web2 is stopped']]);
});

test('an unknown answer neither refuses nor accepts', () => {
  for (const jobs of [[], [[no_answer]]]) {
    const { refusal, is_accepted } = forecastOf(jobs);
    assert.deepEqual([refusal, is_accepted], [null, false]);
  }
});

test('a running guest is no obstacle for a job that stops it', () => {
  const jobs = [[refused('web must be stopped', because('instance-running'))]];
  assert.notEqual(forecastOf(jobs).refusal, null);
  assert.equal(forecastOf(jobs, true).refusal, null);
});

test('the removal of a network checks all of its groups first', () => {
  const groups = checksOf(removeNetwork('lan', ['a', 'b'])).map((job) => job.map((op) => op['group_name']));
  assert.deepEqual(groups, [['a', 'b']]);
});

test('a dialog offers to give up only the kinds of data that the refusal names', () => {
  const offered = (kinds: string[]) =>
    overridesOf(removeNode('n3'), because('node-has-only-copies', { kinds })).map(({ params }) => params);
  assert.deepEqual(offered(['backups']), [{ give_up: ['backups'] }]);
  assert.deepEqual(offered([]), []);
});

test('a disk map is a list of pairs', () => {
  assert.deepEqual(['', '0 = 1, 1=none', '0=', '0'].map(parsePairs), [{}, { 0: '1', 1: 'none' }, null, null]);
});

test('each step of a protection runs only after all jobs of the step before it have succeeded', () => {
  const always = [-1, ['success', 'error']];
  const steps = [
    [[{ OP_ID: 'CONVERT' }], [{ OP_ID: 'START', depends: [always] }]],
    [[{ OP_ID: 'MIGRATE' }]],
  ].map((jobs) => ({ text: '', restarts: false, jobs }));
  assert.deepEqual(
    protectAction('web', true, steps).jobs.map(([op]) => op!['depends']),
    [undefined, [always], [-1, -2].map((job) => [job, ['success']])],
  );
});
