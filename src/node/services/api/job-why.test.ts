import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, running, stateWith, step, three_nodes } from '../../../config/testing/fixtures.ts';
import { stepsUnderWay } from './job-why.ts';

test('a job that runs says what it is at, and where', () => {
  const state = stateWith(...three_nodes, ...running);
  assert.equal(stepsUnderWay(state, 1), null);
  accept(state, { type: 'step-begin', time: 9, step: step(1, 0, { name: 'stop', node: 'node-1' }) });
  assert.equal(stepsUnderWay(state, 1), 'running: "stop" on node node1');
  accept(state, { type: 'node-health', time: 9, uuid: 'node-1', health: 'lost', reason: '', if_boot: 1 });
  assert.equal(stepsUnderWay(state, 1), 'running: "stop" on node node1, which is lost');
  assert.equal(stepsUnderWay(state, 2), null);
});
