/**
 * Test scenarios for the jobs of a burn-in, which tests a cluster with temporary guests. resume.test.ts
 * interrupts each of them at every step.
 */
import assert from 'node:assert/strict';
import { burninName } from '../../config/burnin/names.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

export const run = '11111111-2222-4333-8444-555555555555';
export const earlier_run = '99999999-2222-4333-8444-555555555555';

export const namesIn = ({ state }: FakeWorld): readonly string[] =>
  [...state.list('instances'), ...state.list('images'), ...state.list('backup_targets')]
    .map(({ name }) => name)
    .sort();

function prepare(world: FakeWorld): void {
  world.addInstance('burnin-11111111-file-1');
  world.addInstance('kept', { burnin: earlier_run });
  world.addInstance('guest', { burnin: run, template: 'mirror' });
  const file = { format: 'raw', sha256: '0'.repeat(64), file_bytes: 1, disk_bytes: 1 } as const;
  for (const name of [burninName(run), 'burnin-mine'])
    world.apply({
      type: 'image-add',
      time: 1,
      image: { uuid: name, name, source: '/a', nodes: [], ...file },
    });
}

export const burnin_scenarios: readonly Scenario[] = [
  {
    name: 'a burn-in whose command has died',
    op: { OP_ID: 'OP_CLUSTER_BURNIN', run, idle_timeout: 1 },
    prepare,
    check: (world) => assert.deepEqual(namesIn(world), ['burnin-11111111-file-1', 'burnin-mine', 'kept']),
  },
  {
    name: 'the clean-up of earlier burn-ins',
    op: { OP_ID: 'OP_CLUSTER_BURNIN', clean_up: true },
    prepare,
    check: (world) => assert.deepEqual(namesIn(world), ['burnin-11111111-file-1', 'burnin-mine']),
  },
  {
    name: 'the disconnection of a node',
    op: { OP_ID: 'OP_BURNIN_DISCONNECT', run, node_name: 'n3' },
    prepare: (world) => void world.addInstance('guest', { burnin: run, node: node_uuid(3) }),
    check: ({ calls }) =>
      assert.deepEqual(
        [...new Set(calls.map(({ verb, node }) => `${verb} ${node}`))],
        ['burnin.disconnect node-3'],
      ),
  },
];
