import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LeaseGrant } from '../ha/ha-types.ts';
import {
  createNodeLease,
  nextFenceAtMs,
  no_node_lease,
  stageOf,
  startRefusal,
  suspect_at,
  takeGrant,
} from './node-lease.ts';

const grant: LeaseGrant = {
  sequence: 5,
  sent_at_ms: 1000,
  term: 3,
  index: 40,
  lease_ms: 10_000,
  guard_slack_ms: 2000,
};
const taken = takeGrant(no_node_lease, grant);

test('a lease counts from when its renewal was sent, not from when the grant arrives', () => {
  assert.deepEqual(taken.lease, { deadline_ms: 11_000, index: 40, lease_ms: 10_000, guard_slack_ms: 2000 });
  assert.equal(stageOf(50_000, taken.lease), 'kill', 'arrived too late to count');
});

test('late, older or foreign grants change nothing', () => {
  assert.equal(takeGrant(taken, { ...grant, sent_at_ms: 9000 }), taken, 'same sequence');
  assert.equal(takeGrant(taken, { ...grant, sequence: 4, sent_at_ms: 9000 }), taken, 'older sequence');
  assert.equal(takeGrant(taken, { ...grant, sequence: 6, term: 2, sent_at_ms: 9000 }), taken, 'older term');
  assert.equal(
    takeGrant(taken, { ...grant, sequence: 6, sent_at_ms: 9000 }, { sequence: 6, sent_at_ms: 2000 }),
    taken,
    'another sending',
  );
  assert.equal(takeGrant(taken, { ...grant, sequence: 6, lease_ms: Number.NaN }), taken, 'no duration');
  const next = takeGrant(
    taken,
    { ...grant, sequence: 6, sent_at_ms: 2000, index: 30 },
    { sequence: 6, sent_at_ms: 2000 },
  );
  assert.equal(next.lease.deadline_ms, 12_000);
  assert.equal(next.lease.index, 40, 'what had to be applied once has to be applied still');
});

test('the stages suspect, pause and kill begin at 30 %, 65 % and 100 % of the lease', () => {
  const at = (ms: number) => stageOf(1000 + ms, taken.lease);
  assert.deepEqual([0, 2999, 3000, 6499, 6500, 9999, 10_000].map(at), [
    'ok',
    'ok',
    'suspect',
    'suspect',
    'pause',
    'pause',
    'kill',
  ]);
  assert.equal(stageOf(0, no_node_lease.lease), 'kill');
  assert.deepEqual(
    [1000, 4000, 7499, 7500, 11_000].map((now) => nextFenceAtMs(now, taken.lease)),
    [7500, 7500, 7500, 11_000, null],
  );
});

test('a guest may start only if the lease is at the stage ok and its index is applied', () => {
  assert.equal(startRefusal(1500, taken.lease, 40), null);
  assert.match(startRefusal(1500, taken.lease, 39) ?? '', /at entry 39, needs 40/);
  assert.match(startRefusal(4000, taken.lease, 40) ?? '', /suspect/);
  assert.match(startRefusal(11_000, taken.lease, 40) ?? '', /kill/);
  assert.match(startRefusal(0, no_node_lease.lease, 40) ?? '', /no lease yet/);
});

test('take returns true for a new grant, and false for a repeated one', () => {
  const lease = createNodeLease();
  assert.equal(lease.take(grant), true);
  assert.equal(lease.take(grant), false);
  assert.equal(lease.stage(1500), 'ok');
  assert.equal(lease.mayStart(1500, 40), null);
});

test('a grant whose index is not applied yet blocks no start while the previous lease is fresh', () => {
  const lease = createNodeLease();
  lease.take(grant);
  const { sent_at_ms, sequence, index, lease_ms } = grant;
  const next = { ...grant, sequence: sequence + 1, sent_at_ms: sent_at_ms + 1000, index: index + 2 };
  assert.equal(lease.take(next), true);
  const fresh_until_ms = sent_at_ms + suspect_at * lease_ms;
  assert.equal(lease.mayStart(fresh_until_ms - 1, index), null);
  assert.match(lease.mayStart(fresh_until_ms - 1, index - 1) ?? '', /still catching up/);
  assert.match(lease.mayStart(fresh_until_ms, index) ?? '', /still catching up/);
  assert.equal(lease.mayStart(fresh_until_ms, index + 2), null);

  // A shorter lease replaces the longer one before it, so the deadline moves closer.
  lease.take({ ...next, sequence: sequence + 2, lease_ms: lease_ms / 100 });
  assert.match(lease.mayStart(next.sent_at_ms + lease_ms / 100, index + 2) ?? '', /not renewed in time/);
});
