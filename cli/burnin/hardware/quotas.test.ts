import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Host } from '../plan.ts';
import type { Run } from '../run.ts';
import { testQuotas } from './quotas.ts';

const pool = (name: string, node: string | null, more: object = {}) => ({
  name,
  kind: 'dir',
  node,
  total_mib: 1000,
  free_mib: 500,
  problem: null,
  ...more,
});

/** Returns the errors of the nodes n1 and n2, and what was skipped. */
async function outcome(pools: readonly object[], problems: readonly object[] = []) {
  const errors: (string | null)[] = [];
  const run = {
    skipped: [],
    ask: (call) => call({ call: async () => ({ pools, problems }) }),
    step: async (_place, work) => errors.push((await work().catch(({ message }) => message)) ?? null),
  } as unknown as Run;
  await testQuotas(run, [{ name: 'n1' }, { name: 'n2' }] as Host[]);
  return { errors, skipped: run.skipped };
}

test('a pool without space fails the step of the nodes that have it', async () => {
  const full = { free_mib: 0 };
  const error = 'storage pool fast has no free space; raise its quota, or add space';
  assert.deepEqual((await outcome([pool('fast', 'n1'), pool('fast', 'n2', full)])).errors, [null, error]);
  assert.deepEqual((await outcome([pool('fast', null, { ...full, nodes: ['n1'] })])).errors, [error, null]);
  assert.deepEqual((await outcome([pool('fast', null, full)])).errors, [error, error]);
});

test('storage that cannot be written fails the step', async () => {
  const subject = { type: 'node', name: 'n2' };
  const problem = { kind: 'storage-failing', severity: 'critical', subject, text: 'It is read-only.' };
  assert.deepEqual((await outcome([pool('fast', 'n1', { problem: 'not mounted' })], [problem])).errors, [
    'storage pool fast cannot be used: not mounted',
    'It is read-only.',
  ]);
});

test('a full volume group passes, and a pool that was not measured is skipped', async () => {
  const unknown = { total_mib: null, free_mib: null };
  assert.deepEqual(
    await outcome([pool('vg', 'n1', { kind: 'vg', free_mib: 0 }), pool('new', 'n2', unknown)]),
    {
      errors: [null, null],
      skipped: ['the space of storage pool new on node n2, because it has not been measured'],
    },
  );
});
