/** The scenarios of the opcodes that change storage pools. */

import assert from 'node:assert/strict';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

const pool_name = 'fast';
const place = { kind: 'dir', location: '/srv/nvme' } as const;
const fast = (w: FakeWorld) => w.state.get('cluster', 'cluster')?.storage_pools?.[0];

function upgrade(w: FakeWorld): void {
  w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 6 } });
}

function addFast(w: FakeWorld): void {
  upgrade(w);
  w.apply({
    type: 'pool-add',
    time: 1,
    pool: { uuid: 'pool-1', name: pool_name, ...place, nodes: [node_uuid(1)] },
  });
}

export const pool_scenarios: readonly Scenario[] = [
  {
    name: 'add a storage pool',
    op: { OP_ID: 'OP_POOL_ADD', pool_name, ...place },
    prepare: upgrade,
    check: (w) => assert.equal(fast(w)?.location, place.location),
  },
  {
    name: 'extend a storage pool',
    op: { OP_ID: 'OP_POOL_SET_PARAMS', pool_name, nodes: null },
    prepare: addFast,
    check: (w) => assert.equal(fast(w)?.nodes, null),
  },
  {
    name: 'mark a storage pool',
    op: { OP_ID: 'OP_POOL_MARK', pool_name, node_name: 'n1' },
    prepare: addFast,
    check: (w) => assert.ok(fast(w)),
  },
  {
    name: 'remove a storage pool',
    op: { OP_ID: 'OP_POOL_REMOVE', pool_name },
    prepare: addFast,
    check: (w) => assert.equal(fast(w), undefined),
  },
];
