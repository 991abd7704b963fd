import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addVault } from '../../testing/backup-scenarios.ts';
import { fakeBackupAnswer } from '../../testing/fake-backups.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { addSnapshot } from '../../testing/snapshot-scenarios.ts';
import type { StoredBackup } from '../../verbs/backup-verbs.ts';
import { matchDisks } from './match-disks.ts';

const disk = (uuid: string, name: string | null = null, more: object = {}) => ({
  uuid,
  name,
  size: 8,
  ...more,
});
const [a, b, c] = [disk('a'), disk('b'), disk('c')];

test('a disk is found by its UUID, its serial number or its name, wherever it is', () => {
  assert.deepEqual(matchDisks([a, b, c], [a, c, b]), [0, 2, 1]);
  const serial = '01234567-89ab-cdef-0123-';
  assert.deepEqual(matchDisks([disk(`${serial}1`), b], [b, disk(`${serial}2`)]), [1, 0]);
  const named = [disk('a', 'data'), disk('b', 'logs')];
  assert.deepEqual(matchDisks(named, [disk('x', 'logs'), disk('y', 'data')]), [1, 0]);
  assert.deepEqual(matchDisks(named, [disk('b', 'data'), disk('a', 'logs')]), [1, 0]);
});

test('the position counts only if all disks were replaced together and cannot have changed places', () => {
  const changed = { serial_no: 3 };
  assert.deepEqual(matchDisks([a, b], [disk('x'), disk('y')]), [0, 1]);
  const large = { size: 16 };
  assert.deepEqual(
    matchDisks([disk('a', null, large), b], [disk('x', null, large), disk('y', null, changed)]),
    [0, 1],
  );
  for (const present of [
    [b, c],
    [a, c],
    [disk('x'), disk('y', null, changed)],
    [disk('x', null, { ctime: 1 }), disk('y', null, { ctime: 2 })],
    [disk('x'), disk('y', 'spare')],
  ])
    assert.throws(() => matchDisks([a, b], present), /--disk-map/);
  assert.throws(() => matchDisks([a], [b], { isDetached: () => true }), /--disk-map 0=none/);
});

test('a map decides what is ambiguous, and a wrong map is refused', () => {
  const match = (map: Record<string, string>) => matchDisks([a, b], [b, disk('c', 'spare')], { map });
  assert.throws(() => match({}), /disk 1 \(spare, 8 MiB\).*--disk-map 0=none,1=0/);
  assert.deepEqual(match({ 0: 'spare' }), [1, 0]);
  assert.deepEqual(match({ 0: 'none' }), [null, 0]);
  assert.throws(() => match({ 0: '0' }), /is known to be disk 1/);
  assert.throws(() => match({ 0: '1', 1: 'spare' }), /given twice/);
  assert.throws(() => match({ 2: '0' }), /the backup has no disk "2"/);
});

/** The stopped instance `web` has two mirrored disks. Its snapshot has only the first one. */
async function twoDisks(is_old_host = false) {
  const world = createFakeWorld();
  const { live } = world.ports();
  const levels = { oldest: 1, newest: 6 };
  lead(world, 1, is_old_host ? { live: (node) => ({ ...live(node)!, levels }) } : {});
  addVault(world);
  world.addInstance('web', { template: 'mirror', up: false });
  addSnapshot(world, ['node-1', 'node-2']);
  const run = async (op: string, more: object) =>
    String(await runOp(world, { OP_ID: `OP_${op}`, instance_name: 'web', ...more }));
  await run('INSTANCE_SET_PARAMS', { disks: [['add', -1, { size: 128 }]], wait_for_sync: false });
  const { disks } = world.state.get('instances', 'inst-web')!;
  function restore(uuids: readonly string[], more: object = {}): Promise<string> {
    const found = fakeBackupAnswer('backup.find', 'web', 'inst-web') as StoredBackup;
    const settings = { ...found.settings, disks: uuids.map((uuid) => disk(uuid)) };
    world.backup_answers = { 'backup.find': { ...found, settings } };
    return run('BACKUP_RESTORE', { target: 'vault', ...more });
  }
  return { world, run, restore, disks };
}

test('an ambiguous restore writes nothing, and neither does one that an older host would mix up', async () => {
  const { world, restore, disks } = await twoDisks(true);
  assert.match(await restore(['gone', disks[0]!]), /--disk-map 0=none,1=0/);
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 6 } });
  assert.match(await restore(disks.toReversed()), /only in their saved order/);
  assert.ok(world.calls.every(({ verb }) => verb !== 'backup.load'));
  assert.equal(world.state.get('instances', 'inst-web')!.overwritten_by, undefined);
  assert.match(await restore(disks), /^2026/);
});

test('a disk that a restore or a rollback does not write keeps its recorded difference', async () => {
  for (const is_rollback of [false, true]) {
    const { world, run, restore, disks } = await twoDisks();
    for (const uuid of disks) {
      const if_epoch = world.state.get('disks', uuid)!.mirror!.epoch;
      const about = { time: 1, disk: uuid };
      if (world.state.get('disks', uuid)!.mirror!.in_sync.length < 2)
        world.apply({
          type: 'mirror-in-sync',
          ...about,
          uuid: 'inst-web',
          if_epoch: 1,
          if_disk_epoch: if_epoch,
        });
      const { epoch } = world.state.get('disks', uuid)!.mirror!;
      world.apply({ type: 'mirror-compared', ...about, if_epoch: epoch, outcome: { differs_at: 0 } });
    }
    if (is_rollback) await run('SNAPSHOT_ROLLBACK', { snapshot_name: 'first' });
    else await restore(disks, { disk_map: { 1: 'none' } });
    assert.deepEqual(
      world.state.list('replica_comparisons').map(({ disk }) => disk),
      [disks[1]],
    );
  }
});
