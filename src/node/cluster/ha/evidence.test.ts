import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../config/defaults.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import type { Node } from '../../../config/model.ts';
import { type EvidenceView, evidenceFor } from './evidence.ts';

const timeout_ms = horizonMs(default_ha, default_ha);
const elected_ms = 100_000;

/** Asserts that the failover timeout of node "a" expires exactly at `due_ms`. */
function assertDue(due_ms: number, known: Partial<EvidenceView>): void {
  const nodes = [{ uuid: 'a', name: 'a', boot: 1 } as Node];
  const view = { leader_since_ms: elected_ms, ha: default_ha, nodes, heard: new Map(), ...known };
  assert.equal(evidenceFor({ ...view, now_ms: due_ms - 1 }, 'a'), null);
  assert.equal(evidenceFor({ ...view, now_ms: due_ms }, 'a')?.kind, 'horizon');
}

test('the timeout of an unheard node counts from the last grants of earlier leaders, at most 0.3 L back', () => {
  assertDue(elected_ms + timeout_ms, {});
  assertDue(elected_ms - 600 + timeout_ms, { earlier_grants_ms: elected_ms - 600 });
  assertDue(elected_ms - 3_000 + timeout_ms, { earlier_grants_ms: 0 });
});

test('the timeout of a node that this leader has heard counts from that renewal', () => {
  const heard = new Map([['a', { ...default_ha, uuid: 'a', boot: 1, heard_at_ms: elected_ms }]]);
  assertDue(elected_ms + timeout_ms, { earlier_grants_ms: 0, heard });
});
