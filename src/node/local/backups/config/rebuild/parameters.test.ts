import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cluster } from '../../../../../config/model.ts';
import { accept, now, stateWith, three_nodes } from '../../../../../config/testing/fixtures.ts';
import type { Context } from './item.ts';
import { parameters } from './parameters.ts';

const limited = (migration_bandwidth: number) => ({ kvm: { migration_bandwidth } });

function restored(present: Cluster['hvparams'], hvparams: Cluster['hvparams']): unknown {
  const state = stateWith(...three_nodes, { type: 'cluster-set', time: now, changes: { hvparams: present } });
  const saved = { cluster: { ...state.get('cluster', 'cluster'), hvparams } };
  for (const [, , decision] of parameters({ saved, state, time: now } as unknown as Context))
    for (const command of decision.commands ?? []) accept(state, command);
  return state.get('cluster', 'cluster')?.hvparams;
}

test('a rebuilt cluster gets its former speed limit, unless an administrator has set another', () => {
  assert.deepEqual(restored(limited(0), limited(100)), limited(100));
  assert.deepEqual(restored(limited(0), {}), {});
  assert.deepEqual(restored(limited(500), limited(100)), limited(500));
});
