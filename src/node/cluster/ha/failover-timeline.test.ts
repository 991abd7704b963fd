import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { State } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { limits } from '../../../config/limits.ts';
import type { Evidence, NodeHealth } from '../../../config/model.ts';
import { accept, instanceAdd, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { failoverTimeline } from './failover-timeline.ts';

const level = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: 1,
  changes: { feature_level },
});
const health = (health: NodeHealth, time: number, more = {}): Command => ({
  type: 'node-health',
  time,
  uuid: 'node-1',
  health,
  reason: `is ${health}`,
  if_boot: 1,
  ...more,
});
const move = (
  name: string,
  node: string,
  if_epoch: number,
  kind: Evidence['kind'],
  time: number,
): Command => ({
  type: 'instance-owner',
  time,
  uuid: `instance-${name}`,
  if_epoch,
  node,
  boot: 1,
  evidence: { kind, text: `by ${kind}` },
});

function cluster(): State {
  const stopped = instanceAdd('off', 'diskless', { admin_state: 'down' });
  return stateWith(...three_nodes, level(3), instanceAdd('db'), instanceAdd('web'), stopped);
}

function failoverJob(state: State, instance_name: string, time: number, error: string | null): void {
  const ops = [{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name }];
  const jobs = [{ ops, priority: 0, depends: [], reason: [] }];
  const [job] = accept(state, { type: 'job-submit', time, request_id: `job-${time}`, jobs }) as [number];
  accept(state, { type: 'job-start', time, job, locks: [] });
  accept(state, { type: 'op-start', time, job, op: 0, version: 1 });
  const result = error && ['OpPrereqError', [error, '']];
  accept(state, { type: 'op-end', time, job, op: 0, status: error ? 'error' : 'success', result });
}

const lines = (state: State) =>
  state.list('failovers').map((one) => failoverTimeline(one).map(({ time, title }) => `${time} ${title}`));

test('a failure is recorded from the last heartbeat to the return of the node', () => {
  const state = cluster();
  accept(state, health('lost', 30, { last_heartbeat: 5 }));
  accept(state, move('web', 'node-2', 1, 'power', 31));
  accept(state, move('web', 'node-3', 2, 'stopped', 32));
  failoverJob(state, 'web', 33, null);
  failoverJob(state, 'db', 34, 'no suitable node');
  accept(state, health('returning', 90));
  accept(state, health('member', 150));
  // A later move by an operator is not part of the failure.
  accept(state, move('web', 'node-2', 3, 'stopped', 200));
  failoverJob(state, 'web', 201, null);
  failoverJob(state, 'db', 202, null);
  assert.deepEqual(lines(state), [
    [
      '5 Last heartbeat from node1',
      '30 node1 was declared lost',
      '31 node1 was known to be fenced, because its BMC reported that it had no power',
      '33 web restarted on node3',
      '34 db could not be restarted',
      '90 node1 is reachable again',
      '150 node1 is healthy again',
    ],
  ]);
  assert.deepEqual(
    state.list('failovers')[0]?.instances.map(({ name, start }) => [name, start?.error]),
    [
      ['db', 'no suitable node'],
      ['web', null],
    ],
  );
});

test('the history is bounded, and does not exist below its feature level', () => {
  const state = cluster();
  for (let turn = 0; turn < limits.failovers + 2; turn += 1)
    for (const next of ['lost', 'returning', 'member'] as const) accept(state, health(next, turn * 10_000));
  assert.deepEqual([state.count('failovers'), state.list('failovers')[0]?.id], [limits.failovers, 3]);
  accept(state, level(2));
  accept(state, health('lost', 1_000_000));
  assert.equal(state.count('failovers'), 0);
});
