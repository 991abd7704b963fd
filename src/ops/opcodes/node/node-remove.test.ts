import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupStatusOf } from '../../../config/backups/lost-targets.ts';
import type { Command } from '../../../config/commands.ts';
import { verifiedConfiguration } from '../../../node/services/problems/testing/verify.ts';
import { createFakeWorld, type Hooks } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { addSnapshot } from '../../testing/snapshot-scenarios.ts';
import { NodeCallError } from '../../types.ts';

const time = 1;
const removal: Command = { type: 'node-remove', time, uuid: 'node-3' };

function setUp(template = 'file', hooks: Hooks = {}, feature_level = 7) {
  const world = createFakeWorld(4);
  world.apply({ type: 'cluster-set', time, changes: { feature_level } });
  lead(world, 1, hooks);
  world.addInstance('web', { template });
  const run = async (op: string, more: object) => String(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  const remove = (give_up: string[] = [], node_name = 'n3') => run('NODE_REMOVE', { node_name, give_up });
  const kill = (node: string) => world.evidence.set(node, { kind: 'word', text: 'it is off' });
  async function backUp(): Promise<void> {
    await run('BACKUP_TARGET_ADD', { target: 'vault', kind: 'local', location: '/a', node_name: 'n3' });
    await run('BACKUP_CREATE', { instance_name: 'web', target: 'vault' });
  }
  function addImage(...nodes: string[]): void {
    const file = { format: 'raw', sha256: '0'.repeat(64), file_bytes: 1, disk_bytes: 1 } as const;
    world.apply({
      type: 'image-add',
      time,
      image: { uuid: 'image-1', name: 'base', source: '/up', nodes, ...file },
    });
  }
  return { world, run, remove, kill, backUp, addImage };
}

test('a node with backups and exports is removed only when both kinds are given up', async () => {
  const { world, run, remove, backUp } = setUp();
  await backUp();
  await run('BACKUP_EXPORT', { instance_name: 'web', target_node: 'n3' });
  assert.match(await remove(), /target vault.*export of web.*--give-up backups,exports n3$/s);
  assert.doesNotMatch(await remove(['backups']), /vault|null/);
  assert.deepEqual(world.removed_members, []);
  assert.throws(() => world.apply(removal), /backup target vault/);
  assert.equal(await remove(['backups', 'exports']), 'null');
  assert.deepEqual([world.state.count('backup_targets'), world.state.count('backup_status')], [0, 0]);
});

test('a dead node can be removed, and its backups are no longer claimed, also below level 7', async () => {
  for (const level of [6, 7]) {
    const { world, run, remove, kill, backUp } = setUp('file', {}, level);
    await backUp();
    await run('BACKUP_SCHEDULE_ADD', { schedule_name: 'nightly', target: 'vault', at: '02:30', all: true });
    assert.equal(world.state.count('backup_schedules'), 1);
    kill('node-3');
    assert.match(await remove(), /--give-up backups n3/);
    assert.equal(world.state.foresee(removal).ok, level === 6);
    assert.equal(await remove(['backups']), 'null');
    assert.equal(backupStatusOf(world.state, 'inst-web', 'vault')?.success ?? null, null);
    assert.match(verifiedConfiguration(world.state).join(), /vault on a node that was removed/);
  }
});

test('an image that only the node has is copied to another one, or must be given up', async () => {
  const copied = setUp();
  copied.addImage('node-3');
  assert.equal(await copied.remove(), 'null');
  assert.ok(copied.world.state.get('images', 'base')!.nodes.includes('node-1'));

  const lost = setUp('file', {
    call({ verb }) {
      if (verb === 'image.copy') throw new NodeCallError('failed', 'no node has it');
    },
  });
  lost.addImage('node-3');
  assert.match(await lost.remove(), /image base on node n3 is the only copy/);
  assert.equal(await lost.remove(['images']), 'null');
  assert.match(
    verifiedConfiguration(lost.world.state).join(),
    /image base .* may be lost.*image remove base/,
  );
});

test('a node with a snapshot is not removed unless the other copy is confirmed', async () => {
  const { world, remove, kill } = setUp();
  addSnapshot(world, ['node-1', 'node-3']);
  kill('node-1');
  assert.match(await remove(), /snapshot first of web on node n3 is kept.*--give-up snapshots/s);
  world.apply({ type: 'snapshot-copy', time, uuid: 'snapshot-1', node: 'node-1', status: 'stale' });
  assert.match(await remove(['snapshots']), /skein snapshot remove web first$/);
  assert.deepEqual(world.removed_members, []);
});

test('a node with former disks is not removed until the new disks are confirmed', async () => {
  const { world, run, remove, kill } = setUp();
  await run('INSTANCE_MOVE', { instance_name: 'web', target_node: 'n3' });
  await run('INSTANCE_MOVE', { instance_name: 'web', target_node: 'n2' });
  kill('node-2');
  assert.match(await remove(), /former data of web on node n3 is kept.*--from-kept-replica -n n3 web/);
  world.evidence.clear();
  assert.equal(await remove(), 'null');
});

test('a kept replica on an offline node stays while the primary replica has failed', async () => {
  const { world, remove } = setUp('mirror');
  const about = { time, uuid: 'inst-web', if_epoch: 1 };
  world.apply({ type: 'mirror-secondary', ...about, node: 'node-3', keep: 'all' });
  world.apply({ type: 'mirror-failed', ...about, disk: 'disk-web' });
  world.apply({ type: 'node-set', time, uuid: 'node-2', changes: { offline: true } });
  assert.match(await remove([], 'n2'), /former replica of web on node n2.*--give-up kept-replicas n2/s);
  assert.equal(await remove(['kept-replicas'], 'n2'), 'null');
});
