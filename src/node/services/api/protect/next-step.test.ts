import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Guest, nextStep, type Wishes } from './next-step.ts';

function decide(
  protection_cause: Guest['protection_cause'],
  wishes: Partial<Wishes> = {},
  changes: Partial<Guest> = {},
): string {
  const guest = {
    name: 'web',
    uuid: 'u',
    ctime: 1,
    can_migrate: true,
    protection_cause,
    protection_advice: '',
    ...changes,
  };
  const next = nextStep(guest, { all: true, allow_restart: false, second_host_s: 2, ...wishes });
  return typeof next === 'string' ? next : next.result;
}

const allow_restart = true;

test('a guest is restarted only if that is both allowed and necessary', () => {
  assert.equal(decide('not-managed', { allow_restart }), 'migrate');
  assert.equal(decide('not-managed', {}, { can_migrate: false }), 'unprotected');
  assert.equal(decide('not-managed', { allow_restart }, { can_migrate: false }), 'restart');
  assert.equal(decide('local-disks', { allow_restart }), 'convert-live');
  assert.equal(decide('local-disks', {}, { can_migrate: false }), 'unprotected');
  assert.equal(decide('local-disks', { allow_restart }, { can_migrate: false }), 'convert');
  assert.deepEqual([decide('replica'), decide('no-replica')], ['sync', 'add-replica']);
});

test('--all leaves deliberate choices alone', () => {
  for (const cause of ['policy', 'stopped', 'standby', 'unsupported'] as const) {
    assert.equal(decide(cause, { allow_restart }), 'skipped');
    assert.equal(decide(cause, { allow_restart, all: false }), 'unprotected');
  }
  assert.equal(decide('local-disks', { allow_restart }, { ctime: 3 }), 'skipped');
  assert.equal(decide('local-disks', { allow_restart, all: false }, { ctime: 3 }), 'convert-live');
});

test('a guest is not touched if the cause lies with the cluster', () => {
  for (const cause of ['too-few-hosts', 'quorum', 'capacity', 'suspended', 'node-down', 'unknown'] as const)
    assert.equal(decide(cause, { allow_restart }), 'unprotected');
});
