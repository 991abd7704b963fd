/**
 * Tests that snapshots and clones of a guest that writes numbered records contain an unbroken sequence, even
 * after agents and hosts have died.
 */
import assert from 'node:assert/strict';
import { renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { killHost } from '../../cli/lab/host.ts';
import {
  cli,
  killAgent,
  leaderOf,
  othersThan,
  rowOf,
  submit,
  waitForJob,
  waitUntil,
  withLab,
} from '../cluster/support.ts';
import { inSync } from '../cluster/support-mirror.ts';
import { SnapshotLab } from './support/snapshot-lab.ts';

async function refused(s: SnapshotLab, line: string, message: RegExp): Promise<void> {
  const { code, stdout, stderr } = await cli(s.lab, s.via, line.split(' '));
  assert.notEqual(code, 0, line);
  assert.match(stdout + stderr, message);
}

/** Submits a snapshot, and returns its job as soon as the node writes a volume. */
async function begin(s: SnapshotLab, snapshot_name: string, node: string): Promise<number> {
  const before = s.filesOn(node, 'web1').length;
  const [job = 0] = await submit(s.lab, s.via, [
    { ops: [{ OP_ID: 'OP_SNAPSHOT_CREATE', instance_name: 'web1', snapshot_name }] },
  ]);
  await waitUntil(() => s.filesOn(node, 'web1').length > before, 'the copy', undefined, 2);
  return job;
}

test('snapshots of local disks roll back and clone, also after the leader or the agent died', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const [home = '', other = ''] = othersThan(lab, await leaderOf(lab));
  const s = new SnapshotLab(lab, other);
  await s.add('web1', 'file', home);
  const interrupted = (name: string, strike: () => Promise<void>) =>
    s.during('web1', home, async () => {
      const job = await begin(s, name, home);
      await strike();
      const ended = await waitForJob(lab, other, job);
      assert.equal(ended.status, 'success', JSON.stringify(ended.ops[0]));
    });
  const first = await interrupted('first', async () => killAgent(lab, await leaderOf(lab)));
  const second = await interrupted('second', () => killAgent(lab, home));
  assert.equal(s.filesOn(home, 'web1').length, 4);

  for (const [name, node] of [
    ['near', home],
    ['far', other],
  ] as const) {
    const window = await s.during('web1', home, () =>
      s.run(`instance clone --no-start -t sharedfile -n ${node} web1 ${name}`),
    );
    await s.assertHolds(name, window);
  }
  const macs = await Promise.all(
    ['web1', 'near', 'far'].map(async (name) =>
      String((await rowOf(lab, other, 'instance', name))['nic.macs']),
    ),
  );
  assert.equal(new Set(macs).size, 3);
  assert.deepEqual(
    (await s.snapshots('web1')).map(({ name }) => name),
    ['first', 'second'],
  );

  await refused(s, 'snapshot rollback -f web1 first', /stop it first/);
  await refused(s, 'instance modify -t sharedfile web1', /skein snapshot remove web1 first second/);
  await s.run('instance shutdown --timeout 0 web1');
  await s.run('instance grow-disk web1 1 4m');
  const [records = '', grown = ''] = await s.disksOf('web1');
  writeFileSync(grown, Buffer.alloc(52 << 20, 7));
  await s.run('snapshot rollback -f web1 first');
  await s.assertHolds('web1', first);

  // A damaged snapshot is found before anything is written. A rollback that fails later keeps the guest from
  // starting.
  const damaged = s.filesOn(home, 'web1').map((file) => join(dirname(records), file));
  for (const path of damaged) renameSync(path, `${path}.kept`);
  for (const path of damaged) writeFileSync(path, Buffer.alloc(1 << 20));
  await refused(s, 'snapshot rollback -f web1 second', /is missing or truncated on node/);
  for (const path of damaged) renameSync(`${path}.kept`, path);
  renameSync(grown, `${grown}.kept`);
  await refused(s, 'snapshot rollback -f web1 second', /disk 1 of web1 is missing/);
  renameSync(`${grown}.kept`, grown);
  await refused(s, 'instance startup web1', /the rollback to snapshot second has not finished/);
  await refused(s, 'snapshot create web1', /has not finished/);
  await s.run('snapshot rollback -f web1 second');
  const last = await s.assertHolds('web1', second);
  await s.run('instance startup web1');
  await waitUntil(
    () => s.said('web1', home, 'F').at(-1) === last,
    'the guest to continue after its last record',
  );

  assert.doesNotMatch(await s.run('cluster verify'), /snap/);
  await s.run('instance remove -f --shutdown-timeout 0 web1');
  assert.deepEqual(s.filesOn(home, 'web1'), []);
});

test('a snapshot of mirrored disks survives the loss of the primary host in the middle of the next one', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const third = await leaderOf(lab);
  const [home = '', second = ''] = othersThan(lab, third);
  const s = new SnapshotLab(lab, third);
  await s.add('web1', 'mirror', `${home}:${second}`);
  await inSync(lab, third);
  const window = await s.during('web1', home, () => s.run('snapshot create web1 first'));
  assert.deepEqual((await s.snapshots('web1'))[0]?.nodes, [home, second]);
  assert.equal((await rowOf(lab, third, 'instance', 'web1')).mirror, 'in sync');

  const job = await begin(s, 'broken', second);
  await killHost(lab.node(home));
  await labPowerOff(lab, home);
  assert.equal((await waitForJob(lab, third, job)).status, 'error');
  await s.writes('web1', second);
  await s.run(`instance clone --snapshot first --no-start -t file -n ${third} web1 old`);
  await s.assertHolds('old', window);
  await s.run('instance shutdown --timeout 0 web1');
  await s.run('snapshot rollback -f web1 first');
  await s.assertHolds('web1', window);

  // The snapshot follows the new secondary replica, and the lost host deletes its files when it returns.
  const { snodes } = await rowOf(lab, third, 'instance', 'web1');
  if (String(snodes) !== third) await s.run(`instance replace-disks -n ${third} web1`);
  await labPowerOn(lab, home);
  await waitUntil(
    async () => (await s.snapshots('web1')).length === 1 && s.filesOn(home, 'web1').length === 0,
    'the old files to be deleted',
  );
  assert.deepEqual((await s.snapshots('web1'))[0]?.nodes, [second, third].sort());
  await s.run(`instance clone --snapshot first --no-start -t file -n ${third} web1 carried`);
  await s.assertHolds('carried', window);
  await s.run('snapshot remove -f web1 first');
  assert.deepEqual([...s.filesOn(second, 'web1'), ...s.filesOn(third, 'web1')], []);
});
