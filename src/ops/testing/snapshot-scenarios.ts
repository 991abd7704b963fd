/** Scenarios for jobs on snapshots and clones. resume.test.ts interrupts each of them at every step. */
import assert from 'node:assert/strict';
import { planSnapshotVolume } from '../../config/snapshots/snapshots.ts';
import type { FakeWorld } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

/** Gives the instance `web` the snapshot `first`, with a complete copy on each of `nodes`. */
export function addSnapshot(w: FakeWorld, nodes: readonly string[]): void {
  const [uuid, time] = ['snapshot-1', 1];
  const volumes = [planSnapshotVolume(w.state.get('disks', 'disk-web')!, 0, 'volume-1')];
  const snapshot = {
    uuid,
    name: 'first',
    description: '',
    instance: 'inst-web',
    method: 'copy',
    volumes,
  } as const;
  w.apply({ type: 'snapshot-add', time, snapshot, if_epoch: 1 });
  for (const node of nodes) {
    w.nodes.get(node)!.disks.add('volume-1');
    w.apply({ type: 'snapshot-copy', time, uuid, node, status: 'complete' });
  }
  w.apply({ type: 'snapshot-ready', time, uuid, consistency: 'crash', paused_ms: 0 });
}

const mirrored = (up: boolean) => (w: FakeWorld) => {
  w.addInstance('web', { template: 'mirror', up });
  addSnapshot(w, ['node-1', 'node-2']);
};
const copies = (w: FakeWorld) =>
  w.state.list('snapshots').map((snapshot) => [snapshot.status, snapshot.copies]);
const ref = { instance_name: 'web', snapshot_name: 'first' };
const clone = { OP_ID: 'OP_INSTANCE_CLONE', instance_name: 'web', new_name: 'copy' };

function checkClone(w: FakeWorld, node: string): void {
  const [made] = w.state.find('instances', 'name copy');
  assert.deepEqual([made?.primary_node, [...w.nodes.get(node)!.copied]], [node, made?.disks]);
}

/** Only this node has the snapshot of {@link addSnapshot}, both in the state and on its disks. */
export function assertSnapshotOn(w: FakeWorld, node: string): void {
  assert.deepEqual(copies(w), [['ready', { [node]: 'complete' }]]);
  const holders = [...w.nodes].filter(([, { disks }]) => disks.has('volume-1')).map(([uuid]) => uuid);
  assert.deepEqual(holders, [node]);
}

const withLocalSnapshot = (name: string, OP_ID: string): Scenario => ({
  name,
  op: { OP_ID, instance_name: 'web', target_node: 'n2' },
  prepare(w) {
    w.addInstance('web', { template: 'file' });
    addSnapshot(w, ['node-1']);
  },
  check: (w) => assertSnapshotOn(w, 'node-2'),
});

export const snapshot_scenarios: readonly Scenario[] = [
  withLocalSnapshot('move with a snapshot', 'OP_INSTANCE_MOVE'),
  withLocalSnapshot('migration of local disks with a snapshot', 'OP_INSTANCE_MIGRATE'),
  {
    name: 'snapshot of mirrored disks',
    op: { OP_ID: 'OP_SNAPSHOT_CREATE', ...ref },
    prepare: (w) => void w.addInstance('web', { template: 'mirror' }),
    check: (w) => assert.deepEqual(copies(w), [['ready', { 'node-1': 'complete', 'node-2': 'complete' }]]),
  },
  {
    name: 'rollback to a snapshot',
    op: { OP_ID: 'OP_SNAPSHOT_ROLLBACK', ...ref },
    prepare: mirrored(false),
    check(w) {
      assert.equal(w.state.get('instances', 'inst-web')?.overwritten_by, undefined);
      assert.deepEqual(w.state.get('disks', 'disk-web')?.mirror?.in_sync, ['node-1']);
      assert.deepEqual([...w.nodes.get('node-1')!.copied], ['disk-web']);
    },
  },
  {
    name: 'remove a snapshot',
    op: { OP_ID: 'OP_SNAPSHOT_REMOVE', ...ref },
    prepare: mirrored(true),
    check: (w) => assert.deepEqual(copies(w), []),
  },
  {
    name: 'clone to another node',
    op: { ...clone, pnode: 'n3' },
    prepare: (w) => void w.addInstance('web', { template: 'file' }),
    check(w) {
      checkClone(w, 'node-3');
      assert.deepEqual(copies(w), []);
    },
  },
];
