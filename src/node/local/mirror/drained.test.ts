/**
 * Tests how the source host of a migration proves, from the hypervisor's mirror jobs, that all writes have
 * reached the secondary replicas.
 */

import assert from 'node:assert/strict';
import test from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { GuestMirroring } from '../../../drivers/hypervisor/types.ts';
import type { MirrorJob } from '../../../drivers/mirror/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { proveDrained } from './drained.ts';

const even: MirrorJob = { disk: 'disk-web1', state: 'in-sync', left_bytes: 0, since: 1 };

/**
 * Runs the proof.
 * @param jobs The state of the mirror job at each query. The last one is repeated.
 */
function proven(...jobs: MirrorJob[]): Promise<boolean> {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const changes = { enabled_disk_templates: ['mirror'] };
  const enable: Command = { type: 'cluster-set', time: now, changes };
  const disks = command.disks.map((disk) => ({ ...disk, mirror }));
  const state = stateWith(...three_nodes, enable, { ...command, disks });
  const world = { state, env: { after: (_ms: number, fn: () => void) => setImmediate(fn) } };
  return proveDrained(world as unknown as ActionWorld, state.get('instances', 'instance-web1')!, {
    mirror: {
      jobs: async () => [(jobs.length > 1 ? jobs.shift() : jobs[0])!],
    } as Partial<GuestMirroring> as GuestMirroring,
  });
}

test('drained replicas count as identical unless the local one has returned an I/O error', async () => {
  assert.equal(await proven({ ...even, state: 'copying' }, even), false);
  assert.equal(await proven({ ...even, own_failed: true }), true);
});

test('the proof fails if a write has not reached the secondary replica', async () => {
  for (const state of ['copying', 'stopped', 'none'] as const)
    await assert.rejects(proven({ ...even, state }), /have not reached its secondary replicas/);
});
