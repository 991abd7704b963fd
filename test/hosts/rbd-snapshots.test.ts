/** RBD snapshots of a guest that writes numbered records. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isolateFromRealCeph, whyNoCeph } from './support/ceph.ts';
import { addRbdRecordGuest, lostRecords, objectsLeft, withCephLab } from './support/ceph-lab.ts';
import { SnapshotLab } from './support/snapshot-lab.ts';

const skip = await whyNoCeph();
if (!skip) await isolateFromRealCeph();

test('an RBD snapshot is rolled back and cloned on other nodes', { skip }, async (t) => {
  const world = await withCephLab(t, { lease: 'default' });
  const s = new SnapshotLab(world.lab, 'n1');
  await addRbdRecordGuest(world, 'rec', 'n1');
  const { from } = await s.during('rec', 'n1', () => s.run('snapshot create rec first'));
  const [listed] = await s.snapshots('rec');
  assert.deepEqual([listed?.method, listed?.nodes], ['native', []]);
  t.diagnostic(`the snapshot took ${listed?.paused_ms} ms`);
  const later = await s.writes('rec', 'n1');
  await s.run('instance shutdown --timeout 0 rec');
  await s.run('instance failover -f -n n2 rec');
  await s.run('snapshot rollback -f rec first');
  await s.run('instance clone --snapshot first --no-start --ignore-ipolicy -n n3 rec copy');
  for (const name of ['rec', 'copy']) {
    assert.deepEqual(await lostRecords(world, name, from), []);
    assert.ok(
      (await lostRecords(world, name, later)).includes(later),
      `${name} has a record from after the snapshot`,
    );
    await s.run(`instance remove -f ${name}`);
  }
  assert.deepEqual(await objectsLeft(world), []);
});
