import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createState } from '../../config/state.ts';
import { createTestEnv } from '../testing/env.ts';
import { type LeadershipDeps, startLeadership } from './leadership.ts';
import { type LeaderMethodsDeps, serveLeaderMethods } from './methods.ts';

/** A member that was just elected, and whose first entry is not committed yet. */
function elected() {
  const env = createTestEnv();
  const status = { role: 'leader', established: false, term: 2, leader: 0 };
  const leadership = startLeadership({
    env,
    machine: { state: createState() },
    replica: { status: () => status, on: () => undefined },
    keeper: { onMasterDropped: () => undefined },
    drivers: {},
    event_hooks: {},
  } as unknown as LeadershipDeps);
  const handlers = new Map<string, (from: number, params: object) => Promise<unknown>>();
  const seen = { duties: null as object | null, answer: 'none yet' as unknown };
  serveLeaderMethods({
    name: 'n2',
    mesh: { handle: handlers.set.bind(handlers) },
    duties: () => seen.duties,
    takingOver: leadership.takingOver,
  } as unknown as LeaderMethodsDeps);
  handlers.get('lead.propose')!(3, { command: {} }).then(
    (value) => Object.assign(seen, { answer: value }),
    (error) => Object.assign(seen, { answer: error.code }),
  );
  return { env, status, leadership, seen };
}

test('a call to a new leader waits for its duties', async () => {
  const { env, seen } = elected();
  await env.advance(100);
  assert.equal(seen.answer, 'none yet');
  seen.duties = { propose: async () => 'committed' };
  await env.advance(400);
  assert.equal(seen.answer, 'committed');
});

test('it is refused if the duties have not begun after half a second', async () => {
  const { env, seen } = elected();
  await env.advance(500);
  assert.equal(seen.answer, 'not-leader');
});

test('it is refused at once when the member loses the lead', async () => {
  const { env, status, leadership, seen } = elected();
  status.role = 'follower';
  leadership.reconcile();
  await env.advance(0);
  assert.equal(seen.answer, 'not-leader');
  assert.equal(leadership.takingOver(), null);
});
