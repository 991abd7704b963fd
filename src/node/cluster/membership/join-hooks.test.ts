import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { accept, init, nodeJoin, now, stateWith, tokenAdd } from '../../../config/testing/fixtures.ts';
import { askJoinHooks, type JoinHooksDeps } from './join-hooks.ts';

test('no stranger has scripts run; a joiner waits for one job, however often it asks', async () => {
  const state = stateWith(init, tokenAdd('t'), {
    type: 'node-hooks',
    time: now,
    uuid: 'node-1',
    hooks: ['node-add-pre'],
  });
  const deps: JoinHooksDeps = {
    state,
    env: {
      after(_ms, late) {
        late();
        return () => undefined;
      },
    },
    leader: {
      call: async (_method, request) =>
        accept(state, { ...(request as object), type: 'job-submit', time: now } as Command),
    },
    leaderName: () => 'node1',
    catchUp: async () => undefined,
    onApplied: () => () => undefined,
  };
  const join = nodeJoin(2, 't') as Extract<Command, { type: 'node-join' }>;
  for (const wrong of [{ secret_hash: 'guess' }, { token: 'none' }, { time: 2 * now }])
    await askJoinHooks(deps, { ...join, ...wrong });
  assert.equal(state.count('jobs'), 0);
  for (const uuid of ['first', 'again'])
    await assert.rejects(askJoinHooks(deps, { ...join, uuid }), { code: 'busy' });
  assert.equal(state.count('jobs'), 1);
});
