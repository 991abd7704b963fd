/** Tests the decider that chooses the next action for the primary of a mirrored disk. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { decideMirror, type MirrorView, mirror_patience_ms } from './decide.ts';

const gate = {
  role: 'primary',
  disk: 'd',
  epoch: 3,
  mode: 'relay',
  waiting_ms: 0,
  connected: true,
  reason: '',
} as const satisfies MirrorView['gate'];
const well: MirrorView = {
  epoch: 3,
  in_sync: true,
  has_second: true,
  gate,
  withdrawn: 3,
  follows: true,
  same_pair: true,
  may_copy: true,
  newly_failed: false,
  needs_second: false,
  job: 'in-sync',
};
const alone: MirrorView = {
  ...well,
  in_sync: false,
  withdrawn: 2,
  job: 'stopped',
  gate: { ...gate, mode: 'release' },
};

describe('decideMirror', () => {
  it('a healthy mirror needs no action', () => assert.equal(decideMirror(well), null));

  it('checksum comparison is turned on before a resync, and off once both replicas are in sync', () => {
    const released = { ...gate, mode: 'release' } as const;
    assert.equal(decideMirror({ ...alone, gate: { ...released, compares: false } }), 'compare');
    assert.equal(decideMirror({ ...alone, gate: { ...released, compares: true } }), 'relay');
    assert.equal(decideMirror({ ...well, gate: { ...gate, compares: true } }), 'compare');
    assert.equal(decideMirror({ ...well, gate: { ...gate, compares: false } }), null);
  });

  it('the gate is told the current epoch, unless it already has a later one', () => {
    assert.equal(decideMirror({ ...well, gate: null }), 'lead');
    assert.equal(decideMirror({ ...well, gate: { ...gate, epoch: 2 } }), 'lead');
    assert.equal(decideMirror({ ...well, gate: { ...gate, epoch: 4, waiting_ms: 9_000 } }), null);
  });

  it('a write that waits too long causes a proposal to continue without the secondary', () => {
    const waits = { ...gate, waiting_ms: mirror_patience_ms };
    assert.equal(decideMirror({ ...well, gate: waits }), 'alone');
    assert.equal(decideMirror({ ...well, gate: { ...waits, mode: 'hold' } }), 'alone');
    assert.equal(decideMirror({ ...well, in_sync: false, job: 'copying', gate: waits }), 'alone');
    assert.equal(decideMirror({ ...well, gate: { ...gate, waiting_ms: mirror_patience_ms - 1 } }), null);
  });

  it('a complete replica is proposed as in sync even if the gate has no connection to it', () => {
    const idle = { ...alone, withdrawn: 3, job: 'in-sync', gate: { ...gate, connected: false } } as const;
    assert.equal(decideMirror(idle), 'in-sync');
    assert.equal(decideMirror({ ...idle, withdrawn: 2 }), 'release', 'not before the release is withdrawn');
    assert.equal(decideMirror({ ...idle, in_sync: true }), 'ask');
  });

  it('a replica is not in sync until the writes that it may have lost were sent again', () => {
    const copied = { ...alone, withdrawn: 3, job: 'in-sync' } as const;
    assert.equal(decideMirror({ ...copied, gate: { ...gate, unsynced: true } }), null);
    assert.equal(decideMirror({ ...copied, gate: { ...gate, unsynced: true, connected: false } }), 'ask');
  });

  it('a waiting write is released even if the hypervisor does not answer, but other steps wait', () => {
    const waits = { ...gate, waiting_ms: mirror_patience_ms };
    assert.equal(decideMirror({ ...well, job: 'unknown', gate: waits }), 'alone');
    const hold = { ...waits, mode: 'hold' } as const;
    assert.equal(decideMirror({ ...alone, job: 'unknown', gate: hold }), 'release');
    assert.equal(decideMirror({ ...alone, job: 'unknown', follows: false }), null);
  });

  it('a failed primary replica is recorded first, and then its secondary is never given up', () => {
    const waits = { ...well, job: 'unknown', gate: { ...gate, waiting_ms: mirror_patience_ms } } as const;
    assert.equal(decideMirror({ ...waits, newly_failed: true }), 'failed');
    assert.equal(decideMirror({ ...waits, needs_second: true }), 'ask');
    assert.equal(
      decideMirror({ ...waits, needs_second: true, gate: { ...waits.gate, mode: 'hold' } }),
      'relay',
    );
  });

  it('the gate is released without another proposal once the secondary is recorded as out of sync', () => {
    const waits = { ...gate, waiting_ms: 9_000, mode: 'hold' } as const;
    assert.equal(decideMirror({ ...alone, gate: waits }), 'release');
  });

  it('a resync goes through the steps release, ask, relay, resume and in-sync', () => {
    assert.equal(decideMirror({ ...alone, gate: { ...gate, mode: 'hold' } }), 'release');
    assert.equal(decideMirror({ ...alone, follows: false }), 'ask');
    assert.equal(decideMirror(alone), 'relay');
    const back = { ...alone, withdrawn: 3, gate };
    assert.equal(decideMirror(back), 'resume');
    assert.equal(decideMirror({ ...back, job: 'copying' }), null);
    assert.equal(decideMirror({ ...back, job: 'in-sync' }), 'in-sync');
    assert.equal(decideMirror({ ...back, job: 'copying', gate: { ...gate, connected: false } }), 'ask');
  });

  it('a resync waits for its turn, but one that has begun continues', () => {
    const waits = { ...alone, may_copy: false };
    assert.equal(decideMirror(waits), null);
    assert.equal(decideMirror({ ...waits, withdrawn: 3, gate }), 'resume');
    assert.equal(decideMirror({ ...waits, withdrawn: 3, gate: { ...gate, mode: 'hold' } }), 'relay');
  });

  it('a new secondary replica gets a new mirror job, which copies the whole disk', () => {
    assert.equal(decideMirror({ ...alone, same_pair: false }), 'renew');
    assert.equal(decideMirror({ ...alone, same_pair: false, job: 'in-sync' }), 'renew');
    assert.equal(decideMirror({ ...alone, job: 'none' }), 'renew');
    assert.equal(decideMirror({ ...alone, withdrawn: 3, gate, same_pair: false, job: 'in-sync' }), null);
  });

  it('without a secondary replica, the gate is released and no node is asked', () => {
    const one = { ...alone, has_second: false, same_pair: true };
    assert.equal(decideMirror(one), null);
    assert.equal(decideMirror({ ...one, gate: { ...gate, mode: 'hold' } }), 'release');
  });

  it('after a restart of the gate, the secondary is asked again and relaying resumes', () => {
    assert.equal(decideMirror({ ...well, gate: { ...gate, mode: 'hold' }, follows: false }), 'ask');
    assert.equal(decideMirror({ ...well, gate: { ...gate, mode: 'hold' } }), 'relay');
  });

  it('releases writes only while out of sync, and reports in sync only after that release is withdrawn', async () => {
    const any = fc.record({
      epoch: fc.constant(3),
      in_sync: fc.boolean(),
      has_second: fc.constant(true),
      gate: fc.option(
        fc.record({
          role: fc.constant('primary' as const),
          disk: fc.constant('d'),
          epoch: fc.integer({ min: 1, max: 4 }),
          mode: fc.constantFrom('relay' as const, 'release' as const, 'hold' as const),
          waiting_ms: fc.constantFrom(0, 5_000),
          connected: fc.boolean(),
          reason: fc.constant(''),
        }),
      ),
      withdrawn: fc.integer({ min: 0, max: 3 }),
      follows: fc.boolean(),
      same_pair: fc.boolean(),
      may_copy: fc.boolean(),
      newly_failed: fc.boolean(),
      needs_second: fc.boolean(),
      job: fc.constantFrom('none' as const, 'stopped' as const, 'copying' as const, 'in-sync' as const),
    });
    await fc.assert(
      fc.property(any, (view) => {
        const act = decideMirror(view);
        if (act === 'release') assert.ok(!view.in_sync && view.withdrawn < view.epoch);
        if (act === 'in-sync') assert.ok(view.withdrawn >= view.epoch, 'withdrawn before');
        if (act === 'in-sync') assert.ok(view.gate?.mode === 'relay' && view.gate.epoch === view.epoch);
      }),
      { numRuns: 2_000 },
    );
  });
});

it('a grown disk is in sync only when its guest has the new size', () => {
  const caught_up: MirrorView = { ...well, in_sync: false };
  assert.equal(decideMirror({ ...caught_up, growth: 'waiting' }), null);
  assert.equal(decideMirror({ ...caught_up, growth: 'ready' }), 'grow');
  assert.equal(decideMirror({ ...caught_up, growth: 'ready', same_pair: false }), null);
  assert.equal(decideMirror({ ...caught_up, growth: 'overdue' }), 'alone');
  assert.equal(decideMirror({ ...caught_up, job: 'none' }), 'alone');
  assert.equal(decideMirror({ ...alone, growth: 'overdue' }), 'renew');
  assert.equal(decideMirror({ ...alone, growth: 'ready', same_pair: false }), 'renew');
  assert.equal(decideMirror({ ...alone, growth: 'waiting', same_pair: false }), null);
});
