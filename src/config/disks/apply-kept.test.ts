import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { isDataLost } from '../ha/protected.ts';
import { generationId } from '../instances/generation-id.ts';
import type { DiskMirror } from '../model.ts';
import {
  accept,
  cluster,
  instanceAdd,
  refuses,
  stateWith,
  three_nodes,
  now as time,
} from '../testing/fixtures.ts';
import { isReleasedOn, keptReplicas } from './kept-replicas.ts';

type State = ReturnType<typeof stateWith>;
const uuid = 'instance-web1';
const disks = ['disk-a', 'disk-b'];
const of_web = { time, uuid, if_epoch: 1 };
const evidence = { kind: 'stopped', text: 'stopped' } as const;

const mirrorOf = (state: State, disk = 'disk-a'): DiskMirror => state.get('disks', disk)!.mirror!;
const keptOn = (state: State): readonly string[] => keptReplicas(state, { disks }).map(({ node }) => node);
const level = (feature_level: number): Command => ({ type: 'cluster-set', time, changes: { feature_level } });
const replace = (node: string | null, keep?: 'all' | 'earlier'): Command => ({
  type: 'mirror-secondary',
  ...of_web,
  node,
  ...(keep && { keep }),
});

function sync(state: State, disk: string): void {
  accept(state, { type: 'mirror-in-sync', ...of_web, disk, if_disk_epoch: mirrorOf(state, disk).epoch });
}

/** An instance with two disks on node 1, whose secondary has moved from node 2 to node 3. */
function replaced(): State {
  const add = instanceAdd('web1', 'mirror', { disks });
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const state = stateWith(
    ...three_nodes,
    level(4),
    { type: 'cluster-set', time, changes: { enabled_disk_templates: ['mirror'] } },
    {
      ...add,
      disks: disks.map((disk) => ({
        ...add.disks[0]!,
        uuid: disk,
        logical_id: ['loop', `/${disk}`],
        mirror,
      })),
    },
  );
  for (const disk of disks) sync(state, disk);
  accept(state, replace('node-3', 'all'));
  return state;
}

test('a replaced replica is kept until all disks are in sync', () => {
  const state = replaced();
  assert.deepEqual(keptReplicas(state, { disks }), [{ node: 'node-2', time, in_sync: true }]);
  sync(state, 'disk-a');
  assert.equal(isReleasedOn(mirrorOf(state), 'node-2'), false);
  sync(state, 'disk-b');
  assert.ok(disks.every((disk) => isReleasedOn(mirrorOf(state, disk), 'node-2')));
});

test('a successor that was copied from a failed replica releases nothing', () => {
  const state = replaced();
  accept(state, { type: 'mirror-failed', ...of_web, disk: 'disk-a' });
  for (const disk of disks) sync(state, disk);
  assert.deepEqual(keptOn(state), ['node-2']);
});

test('it outlasts a rebuild of its successor, but not an early release', () => {
  const state = replaced();
  accept(state, replace(null, 'earlier'));
  assert.deepEqual([keptOn(state), isReleasedOn(mirrorOf(state), 'node-3')], [['node-2'], true]);
  accept(state, replace(null));
  assert.ok(isReleasedOn(mirrorOf(state), 'node-2'));
});

test('it can become the secondary again, out of sync', () => {
  const state = replaced();
  accept(state, replace('node-2', 'all'));
  const { nodes, in_sync, stale } = mirrorOf(state);
  assert.deepEqual([nodes, in_sync, stale], [['node-1', 'node-2'], ['node-1'], ['node-3']]);
});

test('it becomes the primary only on request, and the other replicas are kept then', () => {
  const state = replaced();
  const owner = { type: 'instance-owner', ...of_web, node: 'node-2', boot: 1, evidence } as const;
  refuses(state, owner, 'invalid', /in sync only on/);
  refuses(state, { ...owner, node: 'node-3', from_kept: true }, 'invalid', /has no kept replica/);
  accept(state, { ...owner, from_kept: true });
  assert.deepEqual([mirrorOf(state).nodes, keptOn(state)], [['node-2'], ['node-1', 'node-3']]);
});

test('its data is not lost while its node may return', () => {
  const state = replaced();
  const gone = { offline: true, boot: 1, word: { boot: 1 } } as never;
  const nodeOf = (node: string) => (node === 'node-2' ? state.get('nodes', node) : gone);
  assert.equal(isDataLost(state.get('instances', uuid)!, state.list('disks'), nodeOf), false);
  assert.equal(
    isDataLost(state.get('instances', uuid)!, state.list('disks'), () => gone),
    true,
  );
});

test('its node leaves the cluster only when it is given up, and the cluster stays at level 4', () => {
  const state = replaced();
  refuses(state, level(3), 'in-use', /kept replicas/);
  const remove: Command = { type: 'node-remove', time, uuid: 'node-2' };
  refuses(state, remove, 'in-use', /keeps a replica of instance web1/);
  accept(state, { type: 'node-set', time, uuid: 'node-2', changes: { offline: true } });
  accept(state, remove);
  assert.deepEqual([keptOn(state), mirrorOf(state).stale], [[], undefined]);
  accept(state, level(3));
  refuses(state, replace(null, 'all'), 'invalid', /needs feature level 4/);
});

test('a failover changes the VM generation ID only if the replica may lack writes', () => {
  const recover: Command = { type: 'cluster-recover', time, generation: 1, node: 'node-3', words: [] };
  const owner = { type: 'instance-owner', ...of_web, node: 'node-3', boot: 1, evidence } as const;
  const cases: readonly (readonly [in_sync: boolean, readonly Command[], changes: boolean])[] = [
    [true, [owner], false],
    [true, [recover, { ...owner, evidence: { kind: 'word', text: 'off' }, doubted: true }], true],
    [false, [{ ...owner, from_kept: true }], true],
    [false, [{ ...owner, node: 'node-2', from_kept: true }], true],
  ];
  for (const [in_sync, commands, changes] of cases) {
    const state = replaced();
    accept(state, level(6));
    if (in_sync) for (const disk of disks) sync(state, disk);
    const before = generationId(cluster, state.get('instances', uuid)!);
    for (const command of commands) accept(state, command);
    assert.equal(generationId(cluster, state.get('instances', uuid)!) !== before, changes);
  }
});
