import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createWatcherHooks } from './watcher-hooks.ts';

test('they run every five minutes, never twice at a time, and not while the watcher is paused', async () => {
  const env = createTestEnv();
  const state = stateWith(...three_nodes);
  const ends: ((error: Error) => void)[] = [];
  const wake = createWatcherHooks(env, state, { run: () => new Promise((_, reject) => ends.push(reject)) });
  const runsAfter = async (minutes: number) => {
    await env.advance(minutes * 60_000);
    wake();
    return ends.length;
  };
  assert.deepEqual([await runsAfter(4), await runsAfter(1), await runsAfter(6)], [0, 1, 1]);
  ends[0]!(new Error('unreadable'));
  assert.equal(await runsAfter(4), 1);
  assert.match(env.complaints.join(), /unreadable/);
  const add = [`ganeti:watcher:pause:until:${env.wall_s() + 600}`];
  state.apply(state.index + 1, { type: 'tags', time: 1, kind: 'cluster', uuid: '', add, remove: [] });
  assert.deepEqual([await runsAfter(9), await runsAfter(2)], [1, 2]);
});
