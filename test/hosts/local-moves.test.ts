/** Instances with local disks leave their node by a move or a drain, and their snapshots go with them. */
import assert from 'node:assert/strict';
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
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
import { SnapshotLab, type Window } from './support/snapshot-lab.ts';

test('local disks move with their snapshots', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const third = await leaderOf(lab);
  const [home = '', other = ''] = othersThan(lab, third);
  const s = new SnapshotLab(lab, home);
  const field = async (name: string): Promise<string> =>
    String((await rowOf(lab, s.via, 'instance', 'web1'))[name]);
  await s.add('web1', 'file', home);
  const first = await s.during('web1', home, () => s.run('snapshot create web1 first'));
  const files_of_first = s.filesOn(home, 'web1');
  const second = await s.during('web1', home, () => s.run('snapshot create web1 second'));
  const move = {
    OP_ID: 'OP_INSTANCE_MOVE',
    instance_name: 'web1',
    target_node: other,
    shutdown_timeout: 0,
  };

  async function assertOnlyOn(owner: string): Promise<void> {
    assert.equal(await field('pnode'), owner);
    assert.deepEqual(
      (await s.snapshots('web1')).map(({ nodes }) => nodes),
      [[owner], [owner]],
    );
    for (const node of [home, other, third])
      assert.equal(s.filesOn(node, 'web1').length, node === owner ? 4 : 0, `the snapshot files on ${node}`);
  }

  async function rollBack(name: string, window: Window): Promise<void> {
    await s.run('instance shutdown --timeout 0 web1');
    await s.run(`snapshot rollback -f web1 ${name}`);
    await s.assertHolds('web1', window);
  }

  await t.test(
    'a move that fails at the second snapshot spares the guest and leaves nothing on the target',
    async () => {
      const file = s.filesOn(home, 'web1').find((each) => !files_of_first.includes(each))!;
      const path = join(dirname((await s.disksOf('web1'))[0]!), file);
      renameSync(path, `${path}.kept`);
      await s.during('web1', home, async () => {
        const { stdout, stderr } = await cli(
          lab,
          s.via,
          `instance move -f --shutdown-timeout 0 -n ${other} web1`.split(' '),
        );
        assert.match(stdout + stderr, /snapshot second cannot be read/);
      });
      renameSync(`${path}.kept`, path);
      await waitUntil(() => s.filesOn(other, 'web1').length === 0, 'the target to delete its copy');
      await assertOnlyOn(home);
    },
  );

  await t.test('a move goes back if QEMU does not start on the target', async () => {
    // No check before the start notices that QEMU's log cannot be opened.
    const directory = join(lab.node(other).run_dir, 'kvm', 'web1');
    mkdirSync(join(directory, 'qemu.log'), { recursive: true });
    const [job = 0] = await submit(lab, s.via, [{ ops: [move] }]);
    const { ops } = await waitForJob(lab, s.via, job);
    rmSync(directory, { recursive: true, force: true });
    assert.match(String(ops[0]!.result), new RegExp(`is back on node ${home}`));
    await assertOnlyOn(home);
    await s.writes('web1', home);
  });

  await t.test(
    'a drain migrates the running guest, and an undrain brings the stopped instance back',
    async () => {
      await s.run(`node drain -f --local-disks move ${home}`);
      const away = await field('pnode');
      assert.notEqual(away, home);
      await assertOnlyOn(away);
      await s.writes('web1', away);
      assert.deepEqual(s.said('web1', away, 'F'), [], 'the guest has booted again');
      await rollBack('second', second);
      await s.run(`node undrain ${home}`);
      await assertOnlyOn(home);
      await s.run('instance startup web1');
    },
  );

  await t.test('a move survives the death of the leader while a snapshot is copied', async () => {
    const leader = await leaderOf(lab);
    s.via = othersThan(lab, leader)[0]!;
    const [job = 0] = await submit(lab, s.via, [{ ops: [move] }]);
    await waitUntil(() => s.filesOn(other, 'web1').length > 0, 'the copy', undefined, 2);
    await killAgent(lab, leader);
    const ended = await waitForJob(lab, s.via, job);
    assert.equal(ended.status, 'success', JSON.stringify(ended.ops[0]));
    await assertOnlyOn(other);
    await s.writes('web1', other);
    await rollBack('first', first);
  });
});
