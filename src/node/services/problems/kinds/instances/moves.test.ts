import assert from 'node:assert/strict';
import { test } from 'node:test';
import { anInstance } from '../../../../../ops/testing/placement-state.ts';
import { findProblems } from '../../find-problems.ts';
import { factsOf } from '../../testing/facts.ts';

test('an unsettled move raises an alert that says how to decide it', () => {
  const held = { admin_state: 'offline', unsettled_move: { stage: 'sent', job: 7, time: 1 } } as const;
  const problems = findProblems(factsOf({ instances: [anInstance('vm', 'n1', held)] }));
  const found = problems.find(({ kind }) => kind === 'move-unsettled');
  assert.match(String(found?.next), /skein instance remove vm.*skein instance modify --online vm/);
});
