/**
 * Tests an export that first boots a real helper guest to zero free space: which disks the helper writes to,
 * and that it never stays running.
 */
import assert from 'node:assert/strict';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  cliOk,
  commandLine,
  killAgent,
  leaderOf,
  othersThan,
  submit,
  submitAndWait,
  waitForJob,
  waitUntil,
  withLab,
} from './support.ts';
import { fakeGuestOp, guestProcesses } from './support-guest.ts';

/** Returns a boot image that writes itself to the second sector of its own disk and of the next disk. */
function helperImage(powers_off: boolean): Buffer {
  // mov ax,0x301; mov bx,0x7c00; mov cx,2; mov dx,drive; int 0x13
  const write = (drive: number) => [0xb8, 1, 3, 0xbb, 0, 0x7c, 0xb9, 2, 0, 0xba, drive, 0, 0xcd, 0x13];
  const image = Buffer.alloc(1 << 20);
  image.set([
    ...[0x31, 0xc0, 0x8e, 0xc0], // xor ax,ax; mov es,ax
    ...write(0x80),
    ...write(0x81),
    // sti; mov cx,27; L: hlt; loop L (waits until the helper's start has been confirmed)
    ...[0xfb, 0xb9, 27, 0, 0xf4, 0xe2, 0xfd],
    ...(powers_off ? [0xba, 4, 6, 0xb8, 0, 0x20, 0xef] : []), // mov dx,0x604; mov ax,0x2000; out dx,ax
    ...[0xf4, 0xeb, 0xfd], // L: hlt; jmp L
  ]);
  image.writeUInt16LE(0xaa55, 510);
  return image;
}

test('the guest is back after a helper that ends, is late, or is canceled', {
  timeout: 400_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const via = await leaderOf(lab);
  const [home = ''] = othersThan(lab, via);
  const zeroing_image = join(lab.dir, 'zero.img');
  const run = async (op: Parameters<typeof submitAndWait>[2], status = 'success') => {
    const job = await submitAndWait(lab, via, op);
    const said = JSON.stringify(job.ops);
    assert.equal(job.status, status, said);
    return said;
  };
  const guests = () =>
    guestProcesses(lab, 'web')
      .map(({ pid }) => {
        const line = commandLine(pid).join(' ');
        return `${line.includes(zeroing_image) ? 'helper' : 'own'}${line.includes('-netdev') ? ' with NIC' : ''}`;
      })
      .join();
  await run({
    ...fakeGuestOp('web', home),
    hypervisor: 'kvm',
    disk_template: 'mirror',
    snode: via,
    disks: [{ size: 16 }],
    nics: [{}],
    // The BIOS gives no access to a virtio disk that is not bootable, so use IDE.
    hvparams: { disk_type: 'ide', kernel_path: '', initrd_path: '' },
  });
  const backup = {
    OP_ID: 'OP_BACKUP_EXPORT',
    instance_name: 'web',
    target_node: via,
    shutdown_timeout: 0,
    compress: 'gzip',
    zero_free_space: true,
  };
  assert.match(await run(backup, 'error'), /has no zeroing image/);
  await run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', zeroing_image });

  const image = helperImage(true);
  writeFileSync(zeroing_image, image);
  assert.doesNotMatch(await run(backup), /in time/);
  assert.equal(guests(), 'own with NIC');
  assert.ok(readFileSync(zeroing_image).equals(image), 'the image is as it was');
  const files = globSync(join(lab.node(via).data_dir, 'export/web/*'));
  assert.ok(
    files.some((file) => readFileSync(file).indexOf(image.subarray(0, 512)) === 512),
    'the backup has what it wrote',
  );

  writeFileSync(zeroing_image, helperImage(false));
  assert.match(await run({ ...backup, zeroing_timeout_fixed: 0, zeroing_timeout_per_mib: 0 }), /in time/);
  assert.equal(guests(), 'own with NIC');

  const [id = 0] = await submit(lab, via, [{ ops: [backup] }]);
  await waitUntil(() => guests() === 'helper', 'the helper to run');
  await killAgent(lab, home);
  await cliOk(lab, via, ['job', 'cancel', String(id)]);
  assert.equal((await waitForJob(lab, via, id)).status, 'canceled');
  await waitUntil(() => guests() === 'own with NIC', 'its own guest to run');
});
