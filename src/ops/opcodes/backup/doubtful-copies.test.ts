import assert from 'node:assert/strict';
import { test } from 'node:test';
import { doubtOf } from '../../../config/copies/doubt.ts';
import { judgeRetention } from '../../../config/copies/stored-copies.ts';
import { newReplica } from '../../../config/sites/replica.ts';
import { expiredPoints, olderPoints } from '../../../config/sites/standby.ts';
import { addVault } from '../../testing/backup-scenarios.ts';
import { fakeBackupAnswer } from '../../testing/fake-backups.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { expiredBackups } from '../schedule/retention.ts';

const time = 1;

function setUp() {
  const world = createFakeWorld();
  lead(world, 1);
  addVault(world);
  world.addInstance('web', { template: 'mirror', up: false });
  /** Resolves to the job's result and its log. */
  async function run(op: string, more: object): Promise<string> {
    const result = await runOp(world, { OP_ID: `OP_${op}`, instance_name: 'web', ...more });
    return JSON.stringify([result, world.job(world.state.count('jobs')).ops[0]!.log]);
  }
  function findDifference(): void {
    const if_epoch = world.state.get('disks', 'disk-web')!.mirror!.epoch;
    world.apply({ type: 'mirror-compared', time, disk: 'disk-web', if_epoch, outcome: { differs_at: 0 } });
  }
  return { world, run, findDifference };
}

test('a replica is doubtful after a recovery, with a difference, and when it has failed', () => {
  const { world, findDifference } = setUp();
  const doubt = () => doubtOf(world.state, world.state.get('instances', 'inst-web'));
  assert.equal(doubt(), null);
  findDifference();
  assert.equal(doubt(), 'differs');
  world.apply({ type: 'mirror-failed', time, uuid: 'inst-web', if_epoch: 1, disk: 'disk-web' });
  assert.equal(doubt(), 'failed');
  const { state, apply } = setUp().world;
  apply({ type: 'cluster-recover', time, generation: 1, node: 'node-3', words: [] });
  assert.equal(doubtOf(state, state.get('instances', 'inst-web')), 'recovered');
});

test('a doubtful snapshot is marked from level 7 on, and its job and a rollback warn', async () => {
  const { world, run, findDifference } = setUp();
  const marks = () => world.state.list('snapshots').map(({ doubt }) => doubt);
  assert.doesNotMatch(await run('SNAPSHOT_CREATE', { snapshot_name: 'good' }), /read from a replica/);
  findDifference();
  assert.match(await run('SNAPSHOT_CREATE', { snapshot_name: 'bad' }), /this snapshot was read from/);
  assert.deepEqual(marks().sort(), ['differs', undefined]);
  world.apply({ type: 'cluster-set', time, changes: { feature_level: 6 } });
  assert.match(await run('SNAPSHOT_CREATE', { snapshot_name: 'old' }), /this snapshot was read from/);
  assert.deepEqual(marks(), [undefined, undefined, undefined]);
  world.apply({ type: 'cluster-set', time, changes: { feature_level: 7 } });
  await run('SNAPSHOT_CREATE', { snapshot_name: 'last' });
  assert.match(await run('SNAPSHOT_ROLLBACK', { snapshot_name: 'last' }), /snapshot last was read from/);
});

test('a doubtful export replaces a good one only on request', async () => {
  const { world, run, findDifference } = setUp();
  await run('BACKUP_EXPORT', { target_node: 'n3' });
  findDifference();
  assert.match(await run('BACKUP_EXPORT', { target_node: 'n3' }), /good export of web is kept/);
  assert.match(await run('BACKUP_EXPORT', { target_node: 'n2' }), /this export was read from/);
  await run('BACKUP_EXPORT', { target_node: 'n3', skein_replace_good_export: true });
  const completed = world.calls.filter(({ verb }) => verb === 'export.complete');
  assert.deepEqual(
    completed.map(({ args }) => args.doubt),
    [undefined, 'differs', 'differs'],
  );
});

test('a restore from a doubtful backup warns', async () => {
  const { world, run } = setUp();
  const found = fakeBackupAnswer('backup.find', 'web', 'inst-web') as object;
  world.backup_answers = { 'backup.find': { ...found, doubt: 'failed' } };
  assert.match(await run('BACKUP_RESTORE', { target: 'vault' }), /was read from a replica that has returned/);
});

test('doubtful backups and recovery points displace no good one', () => {
  const doubts = [undefined, undefined, 'failed', 'failed'] as const;
  const all = doubts.map((doubt, at) => ({ id: `${at}`, time: at, ...(doubt && { doubt }) }));
  const backups = all.map((each) => ({ ...each, damaged: false }));
  assert.deepEqual(expiredBackups(backups, { last: 1, daily: 0, weekly: 0, monthly: 0 }, 'UTC'), ['0', '2']);

  const points = all.map((each) => ({ ...each, keep: 1, keep_until: 0, size_bytes: 1 }));
  const replica = {
    ...newReplica({ instance: 'a', site: 'b', folder: 'web', role: 'standby', epoch: 1 }),
    points,
  };
  for (const expired of [expiredPoints(replica, 9), olderPoints(replica)])
    assert.deepEqual(
      expired.map(({ id }) => id),
      ['0', '2'],
    );

  const copies = all.map(({ id, doubt = null }) => ({ id, doubt, group: '', problem: null }));
  const { permits, kept } = judgeRetention(copies, ['0', '1', '2']);
  assert.deepEqual([permits.map(({ copy }) => copy.id), kept], [['2', '0'], ['1']]);
});
