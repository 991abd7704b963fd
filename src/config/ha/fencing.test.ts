import assert from 'node:assert/strict';
import { test } from 'node:test';
import { max_ahead_ms } from '../../keeper/fence-action.ts';
import { default_ha } from '../defaults.ts';
import { accept, node, refuses, stateWith, three_nodes } from '../testing/fixtures.ts';
import { horizonMs, shrinking } from './failover-timeout.ts';
import { loggedLease, timeOnlyReason } from './fencing.ts';

const uuid = 'node-1';
const test_of_4 = { identity: 'iTCO_wdt', timeout_ms: 8_000, boot: 4, lived_ms: 8_050 };
const found = { identity: 'iTCO_wdt', timeout_ms: 8_000, time_only: '', test: test_of_4 };

test("a node's kill time is its longest watchdog timeout of this boot, and at least the cluster's", () => {
  const state = stateWith(...three_nodes);
  const kill_ms = () => loggedLease(default_ha, state.get('nodes', uuid)).kill_ms;
  const tell = (boot: number, timeout_ms: number) => {
    const watchdog = { ...found, timeout_ms, test: null };
    accept(state, { type: 'node-watchdog', time: 1, uuid, boot, watchdog });
  };
  assert.equal(kill_ms(), default_ha.kill_ms);
  tell(1, 60_000);
  tell(1, 2_000);
  assert.equal(kill_ms(), 60_000, 'a late word lowers nothing');
  accept(state, { type: 'node-watchdog', time: 1, uuid, boot: 1, watchdog: null });
  assert.equal(kill_ms(), 60_000);
  assert.equal(timeOnlyReason(state.get('nodes', uuid)!), 'no watchdog');
  accept(state, { type: 'node-boot', time: 1, uuid, boot: 5 });
  refuses(
    state,
    { type: 'node-watchdog', time: 1, uuid, boot: 1, watchdog: found },
    'stale',
    /is in boot 5: expected 1/,
  );
  refuses(
    state,
    {
      type: 'node-watchdog',
      time: 1,
      uuid,
      boot: 5,
      watchdog: { ...found, test: { ...test_of_4, boot: 5 } },
    },
    'invalid',
    /was tested in boot 5: expected a boot before 5/,
  );
  tell(5, 2_000);
  assert.equal(kill_ms(), default_ha.kill_ms);
  accept(state, { type: 'node-watchdog', time: 1, uuid, boot: 5, watchdog: null });
  assert.equal(kill_ms(), default_ha.kill_ms);
});

test('a watchdog counts only if it was tested as configured and is independent of the host', () => {
  const reason = (watchdog: object) =>
    timeOnlyReason({ ...node, watchdog: { boot: 5, ...found, ...watchdog } });
  assert.equal(reason({}), '');
  assert.match(reason({ timeout_ms: 9_000 }), /never tested/);
  assert.match(reason({ identity: 'other' }), /never tested/);
  assert.equal(
    reason({ time_only: 'softdog stands still with the host' }),
    'softdog stands still with the host',
  );
});

test('after the lease is shortened, the failover timeout stays until the longer leases have expired', () => {
  const before = { ...default_ha, lease_ms: 60_000 };
  const changes = { lease_ms: 10_000, guard_slack_ms: 1_000 };
  const { margin_ms, wait_ms } = shrinking(before, changes)!;
  const meanwhile = { ...before, ...changes, margin_ms };
  assert.equal(wait_ms, horizonMs(before, before));
  assert.equal(horizonMs(meanwhile, meanwhile), wait_ms);
  assert.equal(shrinking(before, { lease_ms: 61_000, margin_ms: 0 }), null);
});

test('a lease that is longer than the keeper accepts is refused', () => {
  const state = stateWith(...three_nodes);
  const changes = { ha: { lease_ms: max_ahead_ms } };
  refuses(state, { type: 'cluster-set', time: 1, changes }, 'invalid', /lease_ms/);
});
