/** Whatever happens to a mirrored guest that keeps writing, its next backup is small and exact. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../../cli/lab/faults.ts';
import type { CreatedBackup } from '../../../src/ops/verbs/backup-verbs.ts';
import { cli, rowOf, submitAndWait, waitUntil, withLab } from '../../cluster/support.ts';
import { runsOnce } from '../../cluster/support-guest.ts';
import { addRecordGuest, imagesOf } from '../../long/add-record-guest.ts';
import { assertRestores, assertUnbroken, diskOf, moreRecords, skein } from '../support/record-backups.ts';

const block = 1 << 16;
const metadata_blocks = 5;

function changedBlocks(a: Buffer, b: Buffer): number {
  let count = 0;
  for (let at = 0; at < a.length; at += block)
    if (a.compare(b, at, at + block, at, at + block) !== 0) count++;
  return count;
}

test('backups stay incremental', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  await addRecordGuest(lab, 'n1', 'web', 'mirror', 'n2:n3');
  await skein(lab, `backup target add vault ${lab.dir}/vault --shared`);
  const inSync = () =>
    waitUntil(
      async () => (await cli(lab, 'n1', ['instance', 'verify-disks', 'web'])).code === 0,
      'equal replicas',
      60_000,
      500,
    );
  let previous = Buffer.alloc(0);

  async function backUp(after: string, way: 'full' | 'bitmap' | 'checksums', { stopped = false } = {}) {
    const acknowledged = stopped ? 0 : await moreRecords(lab, 'web');
    const job = await submitAndWait(lab, 'n1', {
      OP_ID: 'OP_BACKUP_CREATE',
      instance_name: 'web',
      target: 'vault',
    });
    assert.equal(job.status, 'success', JSON.stringify(job.ops[0]!.result));
    const { id, kind, compare_reason, size_bytes } = job.ops[0]!.result as CreatedBackup;
    assert.equal(kind === 'full' ? kind : compare_reason ? 'checksums' : 'bitmap', way, after);
    const raw = join(lab.dir, 'restored.raw');
    execFileSync('qemu-img', ['convert', '-f', 'qcow2', `${lab.dir}/vault/web/${id}.disk0.qcow2`, raw]);
    const [restored, disk] = [readFileSync(raw), await diskOf(lab, 'web')];
    if (stopped) assert.ok(restored.equals(disk), after);
    else assertUnbroken(restored, acknowledged, disk);
    if (way !== 'full') {
      assert.match(JSON.stringify(job), new RegExp(`the changes were found [a-z ]+ ${way}`));
      assert.ok(size_bytes / block <= 1.1 * changedBlocks(restored, previous) + metadata_blocks, after);
    }
    previous = restored;
    return { id, acknowledged };
  }

  await backUp('the creation', 'full');
  await skein(lab, 'snapshot create web early');
  await inSync();
  await skein(lab, 'instance migrate -f web');
  await backUp('a migration', 'bitmap');
  await skein(lab, 'instance reboot --type full --shutdown-timeout 1 web');
  await backUp('a reboot', 'bitmap');
  await moreRecords(lab, 'web');
  await skein(lab, 'instance shutdown --timeout 0 web');
  await backUp('a stop', 'bitmap', { stopped: true });
  await skein(lab, 'instance startup web');
  await backUp('a start', 'bitmap');

  await skein(lab, 'instance shutdown --timeout 0 web');
  await skein(lab, 'instance activate-disks web');
  const file = await open((await imagesOf(lab, 'n1', 'web'))[0]!, 'r+');
  await file.writev([randomBytes(block), Buffer.alloc(block)], previous.length - 2 * block);
  await file.close();
  await skein(lab, 'instance deactivate-disks web');
  await backUp('a write through activate-disks', 'checksums', { stopped: true });
  await skein(lab, 'snapshot rollback -f web early');
  await skein(lab, 'instance startup web');
  await backUp('a rollback', 'checksums');

  const { pid } = await runsOnce(lab, 'n1', 'web');
  process.kill(pid, 'SIGKILL');
  await waitUntil(async () => (await runsOnce(lab, 'n1', 'web')).pid !== pid, 'the restart');
  await backUp('a crash', 'checksums');
  await inSync();
  await labPowerOff(lab, 'n3');
  await waitUntil(
    async () => (await rowOf(lab, 'n1', 'instance', 'web').catch(() => null))?.pnode === 'n2',
    'the failover',
    120_000,
  );
  await assertRestores(lab, 'web', await backUp('a failover', 'checksums'));
});
