/**
 * Tests that the boot-sector guests which acknowledge writes also report failed writes. After a failed write,
 * the firmware sets the sector count in the disk address packet to 0, and a write of zero sectors succeeds. A
 * guest that does not reset the count would report every later write as done.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { createKvmDriver } from '../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { createLocalProcessKeeper } from '../../src/drivers/process/testing/local-process-keeper.ts';
import { faultyQemu } from '../../src/drivers/testing/faulty-qemu.ts';
import { guestSpec } from '../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { writerGuest } from '../../src/gate/testing/writer-guest.ts';
import { record_disk_mib, recordGuest } from './record-guest.ts';

const skip =
  (await findProgram('qemu-system-x86_64')) === null
    ? 'needs qemu-system-x86_64 (Debian package qemu-system-x86)'
    : false;

const guests = [
  { name: 'writer guest', sector: writerGuest(512), done: '+', failed: '!' },
  { name: 'record guest', sector: recordGuest(), done: 'A', failed: 'E' },
  { name: 'busy record guest', sector: recordGuest(true), done: 'A', failed: 'E' },
];

for (const { name, sector, done, failed } of guests) {
  for (const once of [false, true]) {
    const what = once ? 'reports one failed write, and then really writes' : 'reports every failed write';
    test(`the ${name} ${what}`, { skip }, async (t) => {
      const dir = await mkdtemp(join(tmpdir(), 'failed-writes-'));
      const keeper = createLocalProcessKeeper();
      t.after(async () => {
        await keeper.close();
        await rm(dir, { recursive: true });
      });
      const path = join(dir, 'disk');
      await writeFile(path, sector);
      await truncate(path, record_disk_mib << 20);
      const kvm_path = await faultyQemu(dir, [{ event: 'write_aio', iotype: 'write', errno: 5, once }]);
      const guest = guestSpec({
        disks: [{ path, mode: 'rw', uuid: '1' }],
        hvparams: { kvm_path },
        memory_mib: 64,
      });
      await createKvmDriver({ run_dir: dir, keeper, network: new Map(), accel: 'tcg' }).start(guest, {
        paused: false,
      });
      let reports: readonly string[] = [];
      await waitFor('five reports', 30_000, async () => {
        const said = await readFile(join(dir, guest.name, 'console.log'), 'latin1');
        reports = [...said].filter((letter) => letter === done || letter === failed);
        return reports.length >= 5;
      });
      assert.equal(reports.slice(0, 5).join(''), failed + (once ? done : failed).repeat(4));
      // Both kinds of guest keep the number of their last write in the second sector.
      if (once) assert.ok((await readFile(path)).readUInt32LE(512) >= 4);
    });
  }
}
