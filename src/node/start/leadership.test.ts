import assert from 'node:assert/strict';
import { test } from 'node:test';
import { callNewLeader } from '../cluster/leader/testing/new-leader.ts';

test('a call to a new leader waits for its duties', async () => {
  const { env, seen } = callNewLeader();
  await env.advance(100);
  assert.equal(seen.answer, 'none yet');
  seen.duties = { propose: async () => 'committed' };
  await env.advance(400);
  assert.equal(seen.answer, 'committed');
});

test('it is refused if the duties have not begun after half a second', async () => {
  const { env, seen } = callNewLeader();
  await env.advance(500);
  assert.equal(seen.answer, 'not-leader');
});

test('it is refused at once when the member loses the lead', async () => {
  const { env, status, leadership, seen } = callNewLeader();
  status.role = 'follower';
  leadership.reconcile();
  await env.advance(0);
  assert.equal(seen.answer, 'not-leader');
  assert.equal(leadership.takingOver(), null);
});
