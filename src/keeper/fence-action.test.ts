import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  agent_timeout_ms,
  agentPatienceMs,
  type FenceProcess,
  fenceAction,
  fenceAtMs,
  hung_ms,
  leaseIsLive,
  max_ahead_ms,
  nextLease,
  no_lease,
} from './fence-action.ts';

const lease = { deadline_ms: 10_000, guard_slack_ms: 2000 };
const process = (name: string, overrides: Partial<FenceProcess> = {}): FenceProcess => ({
  name,
  protected: true,
  paused_proven: false,
  frozen: false,
  held: false,
  ...overrides,
});

test('a held guest is never thawed by a lease, and is killed at the fence unless proven paused', () => {
  const nothing = { freeze: [], kill: [], thaw: [] };
  const ice = process('ice', { held: true, frozen: true });
  const proven = { ...ice, paused_proven: true };
  assert.deepEqual(fenceAction(9_000, lease, [ice]), { ...nothing, next_ms: 11_000 });
  assert.deepEqual(fenceAction(9_000, lease, [proven]), { ...nothing, next_ms: 11_000 });
  assert.deepEqual(fenceAction(11_000, lease, [proven]), { ...nothing, next_ms: null });
  assert.deepEqual(fenceAction(11_000, lease, [ice]).kill, ['ice']);
});

test('a hung agent is killed sooner if its successor can still save the HA-managed guests', () => {
  assert.equal(agentPatienceMs(1_000, lease, true), hung_ms);
  assert.equal(agentPatienceMs(1_000, lease, false), agent_timeout_ms);
  assert.equal(agentPatienceMs(11_000 - hung_ms, lease, true), agent_timeout_ms, 'they end before');
  assert.equal(agentPatienceMs(1_000, no_lease, true), agent_timeout_ms);
});

test('nothing is fenced before the deadline plus half the guard slack, which is the next check', () => {
  assert.deepEqual(fenceAction(10_999, lease, [process('web')]), {
    freeze: [],
    kill: [],
    thaw: [],
    next_ms: 11_000,
  });
  assert.deepEqual(fenceAction(10_999, lease, [process('web', { protected: false })]).next_ms, null);
});

test('fencing freezes guests that are proven paused, and kills the other HA-managed guests', () => {
  const all = [
    process('run'),
    process('paused', { paused_proven: true }),
    process('file', { protected: false }),
    process('ice', { paused_proven: true, frozen: true }),
  ];
  assert.deepEqual(fenceAction(11_000, lease, all), {
    freeze: ['paused'],
    kill: ['run'],
    thaw: [],
    next_ms: null,
  });
});

test('without any lease, an HA-managed guest is killed at once', () => {
  assert.equal(fenceAtMs(no_lease), 0);
  assert.deepEqual(fenceAction(5, no_lease, [process('web')]).kill, ['web']);
});

test('only a live lease thaws a guest, and a frozen guest that is not proven paused is killed', () => {
  const frozen = process('web', { paused_proven: true, frozen: true });
  assert.deepEqual(fenceAction(9_999, lease, [frozen]).thaw, ['web']);
  assert.deepEqual(fenceAction(10_000, lease, [frozen]).thaw, []);
  assert.deepEqual(fenceAction(9_000, lease, [{ ...frozen, paused_proven: false }]), {
    freeze: [],
    kill: ['web'],
    thaw: [],
    next_ms: null,
  });
});

test('a lease is live strictly before its deadline', () => {
  assert.equal(leaseIsLive(9_999, lease), true);
  assert.equal(leaseIsLive(10_000, lease), false);
  assert.equal(leaseIsLive(0, no_lease), false);
});

test('a deadline only grows unless it is reset, and one too far ahead is ignored', () => {
  const line = { deadline_ms: 9000, guard_slack_ms: 500, reset: false };
  assert.equal(nextLease(0, lease, line), lease);
  assert.deepEqual(nextLease(0, lease, { ...line, reset: true }), { deadline_ms: 9000, guard_slack_ms: 500 });
  assert.deepEqual(nextLease(0, lease, { ...line, deadline_ms: 12_000 }), {
    deadline_ms: 12_000,
    guard_slack_ms: 500,
  });
  assert.equal(nextLease(0, lease, { ...line, deadline_ms: max_ahead_ms + 1, reset: true }), lease);
});
