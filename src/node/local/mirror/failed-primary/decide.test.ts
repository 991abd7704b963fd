import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gateStep, hasEverything, needsResend, type ReplicaView } from './decide.ts';

const gate = {
  role: 'primary',
  disk: 'a',
  epoch: 4,
  mode: 'relay',
  waiting_ms: 0,
  connected: true,
  reason: '',
} as const;
const job = { disk: 'a', state: 'in-sync', left_bytes: 0, since: 2 } as const;

test('a secondary has everything only if both QEMU and the gate say so', () => {
  const view: ReplicaView = { epoch: 4, since: 2, gate, job };
  assert.ok(hasEverything(view));
  const faults: readonly Partial<ReplicaView>[] = [
    { epoch: 5 },
    { since: 3 },
    { gate: null },
    { gate: { ...gate, unsynced: true } },
    { gate: { ...gate, mode: 'release' } },
    { job: undefined },
    { job: { ...job, state: 'copying' } },
  ];
  for (const fault of faults) assert.ok(!hasEverything({ ...view, ...fault }), JSON.stringify(fault));
});

test('unsynced writes are worth waiting for only while their connection lasts', () => {
  assert.ok(!needsResend({ ...gate, unsynced: true }));
  assert.ok(needsResend({ ...gate, unsynced: true, connected: false }));
});

test('a new gate leaves the fast path before it relays for a switched guest', () => {
  const held = { ...gate, mode: 'hold', connected: false, waiting_ms: 60_000 } as const;
  assert.equal(gateStep(4, null, true, true), 'lead');
  assert.equal(gateStep(4, { ...held, compares: false }, true, true), 'compare');
  assert.equal(gateStep(4, { ...held, compares: true }, false, true), 'ask');
  assert.equal(gateStep(4, { ...held, compares: true }, true, true), 'relay');
});

test('before the switch, the fast path stays, so that the secondary can sync', () => {
  assert.equal(gateStep(4, { ...gate, compares: false, unsynced: true }, true, false), null);
});
