import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PlanStep } from '../../src/node/services/api/plan-types.ts';
import { batchesChanged, followPlan, isSamePlan } from '../../ui/maintenance/follow.ts';

const step = (kind: PlanStep['kind'], instance: string | null, to: string | null = null): PlanStep => ({
  kind,
  instance,
  node: 'n1',
  to,
  batch: 1,
  note: null,
});
const move = (id: number, status: string, instance_name: string, target_node: string, how = 'MIGRATE') => ({
  id,
  status,
  ops: [{ OP_ID: `OP_INSTANCE_${how}`, instance_name, target_node }],
});
const summary = (...given: Parameters<typeof followPlan>) =>
  followPlan(...given).map(({ step, status, job, change }) => [
    step.instance ?? step.kind,
    status,
    job,
    change,
  ]);

test('each job is matched with its step, and every difference is named', () => {
  const shown = ['a', 'b', 'c', 'd'].map((name) => step('migrate', name, 'n2'));
  const children = [
    move(2, 'error', 'a', 'n2'),
    move(3, 'success', 'a', 'n2'),
    move(4, 'success', 'b', 'n3'),
    move(5, 'success', 'c', 'n2', 'FAILOVER'),
    move(6, 'success', 'e', 'n2'),
  ];
  assert.deepEqual(summary(shown, { children, log: [], status: 'success' }), [
    ['a', 'success', 3, null],
    ['b', 'success', 4, 'It goes to n3 instead.'],
    ['c', 'success', 5, 'It fails over instead of migrating.'],
    ['d', 'skipped', null, 'This step was no longer needed.'],
    ['e', 'success', 6, 'This step was not in the plan.'],
  ]);
  assert.deepEqual(summary(null, { children: children.slice(0, 2), log: [], status: 'running' }), [
    ['a', 'success', 3, null],
  ]);
});

test('a reboot is followed by the log, and the way back is a step of its own', () => {
  const shown = [step('migrate', 'a', 'n2'), step('reboot', null), step('migrate', 'a', 'n1')];
  const run = {
    children: [move(2, 'success', 'a', 'n2')],
    log: ['1 groups: n1', 'rebooting n1'],
    status: 'running',
  };
  const statuses = (log: readonly string[]) => followPlan(shown, { ...run, log }).map(({ status }) => status);
  assert.deepEqual(statuses([]), ['success', 'planned', 'planned']);
  assert.deepEqual(statuses(run.log), ['success', 'running', 'planned']);
  assert.equal(statuses([...run.log, 'finished group 1 of 1 (n1)'])[1], 'success');
  assert.equal(batchesChanged(shown, run), false);
  assert.equal(batchesChanged(shown, { ...run, log: ['2 groups: n2 | n1'] }), true);
});

test('a plan has changed if other guests move, or if one would be restarted', () => {
  const shown = [step('migrate', 'a', 'n2')];
  assert.equal(isSamePlan(shown, [step('migrate', 'a', 'n3')]), true);
  assert.equal(isSamePlan(shown, [step('failover', 'a', 'n2')]), false);
  assert.equal(isSamePlan(shown, [...shown, step('migrate', 'b', 'n2')]), false);
});
