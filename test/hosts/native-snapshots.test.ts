/**
 * Tests snapshots by reflinks on XFS and by a storage provider's script. The snapshots of LVM and Ceph are
 * tested in separate files.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { templateOf } from '../../src/config/disk-templates.ts';
import type { Cluster } from '../../src/config/model.ts';
import { createStorageDrivers } from '../../src/drivers/storage/registry.ts';
import { storageContract } from '../../src/drivers/storage/testing/contract.ts';
import { loopDirectory, loopfile, whyNoLoopDevices } from '../../src/drivers/storage/testing/loop-devices.ts';
import {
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
import { useXfs } from './support/xfs.ts';

function driversIn(directory: string) {
  const cluster = { file_storage_dir: directory, shared_file_storage_dir: directory } as Cluster;
  const drivers = createStorageDrivers({
    cluster: () => cluster,
    nodeUuid: () => 'n1',
    diskParams: (template) => templateOf(template).params ?? {},
    directories: { data: join(directory, 'data'), run: directory, providers: [join(directory, 'providers')] },
  });
  return { cluster, drivers };
}

function contracts(): void {
  for (const template of ['file', 'sharedfile', 'mirror'] as const)
    storageContract(
      template,
      async (t) => {
        const { cluster, drivers } = driversIn(loopDirectory(t));
        return { cluster, driver: drivers.get(template)! };
      },
      { has_snapshots: true },
    );

  storageContract(
    'ext',
    async (t) => {
      const directory = loopDirectory(t);
      process.env.LOOPFILE_DIR = directory;
      const provider = join(directory, 'providers', 'reflink');
      fs.cpSync(loopfile, provider, { recursive: true });
      const script =
        '#!/bin/sh\n. ./common.sh\n[ "$VOL_SNAPSHOT_SIZE" = 8 ]\ncp --reflink=always "$file" "$directory/$VOL_SNAPSHOT_NAME"\n';
      fs.writeFileSync(join(provider, 'snapshot'), script, { mode: 0o755 });
      const { cluster, drivers } = driversIn(directory);
      const driver = drivers.get('ext')!;
      const pathOf = async (uuid: string) =>
        (
          await driver.info({
            uuid,
            instance_name: '',
            index: 0,
            size: 8,
            mode: 'rw',
            logical_id: ['reflink', uuid],
          })
        ).path;
      // External storage providers cannot list their volumes, so the test adds a `list` that reads the
      // directory.
      const list = () =>
        Promise.all(
          fs
            .readdirSync(directory)
            .filter((name) => /\.disk\d$/.test(name))
            .map(pathOf),
        );
      return { cluster, params: { provider: 'reflink' }, driver: { ...driver, list } };
    },
    { has_snapshots: true },
  );
}

/** Puts a `cp` on the path that waits while the returned file exists, and reports that in `FILE.waiting`. */
function holdReflinks(): string {
  const hold = join(tmpdir(), 'hold');
  const bin = fs.mkdtempSync(join(tmpdir(), 'bin-'));
  const real = execFileSync('sh', ['-c', 'command -v cp'], { encoding: 'utf8' }).trim();
  const wait = `case "$*" in *.snap.new) while [ -e ${hold} ]; do touch ${hold}.waiting; sleep 0.05; done ;; esac`;
  fs.writeFileSync(join(bin, 'cp'), `#!/bin/sh\n${wait}\nexec ${real} "$@"\n`, { mode: 0o755 });
  process.env.PATH = `${bin}:${process.env.PATH}`;
  return hold;
}

const skip = whyNoLoopDevices();
if (skip) test('native snapshots', { skip }, () => undefined);
else {
  after(useXfs());
  contracts();

  test('reflinks of two mirrored disks roll back, and a guest that was paused for them outlives its agent', async (t) => {
    const hold = holdReflinks();
    const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
    const leader = await leaderOf(lab);
    const [home = '', second = ''] = othersThan(lab, leader);
    const s = new SnapshotLab(lab, leader);
    await s.add('web1', 'mirror', `${home}:${second}`);
    await inSync(lab, leader);
    const first = await s.during('web1', home, () => s.run('snapshot create web1 first'));
    const [listed] = await s.snapshots('web1');
    assert.deepEqual([listed?.method, listed?.nodes], ['native', [home, second]]);
    assert.equal((await rowOf(lab, leader, 'instance', 'web1')).mirror, 'in sync');

    const held = async (snapshot_name: string): Promise<number> => {
      fs.rmSync(`${hold}.waiting`, { force: true });
      fs.writeFileSync(hold, '');
      const [job = 0] = await submit(lab, leader, [
        { ops: [{ OP_ID: 'OP_SNAPSHOT_CREATE', instance_name: 'web1', snapshot_name }] },
      ]);
      await waitUntil(() => fs.existsSync(`${hold}.waiting`), 'the pause');
      return job;
    };
    await s.during('web1', home, async () => {
      const job = await held('slow');
      // The guest continues although the storage still hangs.
      await s.writes('web1', home);
      await s.writes('web1', home);
      fs.rmSync(hold);
      assert.match(JSON.stringify((await waitForJob(lab, leader, job)).ops[0]?.result), /had to continue/);
    });
    const later = await s.during('web1', home, async () => {
      const job = await held('later');
      await killAgent(lab, home);
      fs.rmSync(hold);
      const ended = await waitForJob(lab, leader, job);
      assert.equal(ended.status, 'success', JSON.stringify(ended.ops[0]));
    });
    assert.equal(s.filesOn(home, 'web1').length, 4);

    await s.run('instance shutdown --timeout 0 web1');
    for (const [name, window] of [
      ['first', first],
      ['later', later],
    ] as const) {
      await s.run(`snapshot rollback -f web1 ${name}`);
      await s.assertHolds('web1', window);
    }
    // The other replica catches up with the rollback.
    await s.run('instance startup web1');
    await inSync(lab, leader);
    await s.run('instance verify-disks web1');
  });
}
