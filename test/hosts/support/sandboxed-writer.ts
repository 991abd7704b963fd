/** Checks that a guest in QEMU's sandbox can write to a disk of a storage driver. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bootSector } from '../../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { createKvmDriver } from '../../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import { createLocalProcessKeeper } from '../../../src/drivers/process/testing/local-process-keeper.ts';
import { accessPath, type DiskSpec, type StorageDriver } from '../../../src/drivers/storage/types.ts';
import { guestSpec } from '../../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';

/** Creates the disk, and removes it afterwards. */
export async function checkSandboxedWrites(storage: StorageDriver, disk: DiskSpec): Promise<void> {
  await storage.create(disk);
  await storage.write(disk, 0, bootSector('UP', 'write'));
  await storage.sync(disk);
  const path = accessPath(await storage.activate(disk, 'exclusive'));
  const run_dir = mkdtempSync(join(tmpdir(), 'sandboxed-'));
  const keeper = createLocalProcessKeeper();
  const kvm = createKvmDriver({ run_dir, keeper, network: new Map(), accel: 'tcg' });
  const disks = [{ path, mode: 'rw', uuid: disk.uuid, shared: true }] as const;
  const guest = guestSpec({ hvparams: { sandbox: true }, disks });
  try {
    await kvm.start(guest, { paused: false });
    const { pid } = (await keeper.list())[0]!;
    assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Uid:\t21\d{8}\t/m);
    const output = async () => Buffer.from(await kvm.consoleLog(guest.name, 1 << 20)).toString();
    await waitFor('two writes', 120_000, async () => (await output()).includes('UP..'));
  } finally {
    await keeper.close();
    rmSync(run_dir, { recursive: true });
  }
  assert.ok((await storage.read(disk, 512, 512)).some((byte) => byte !== 0));
  await storage.deactivate(disk);
  await storage.remove(disk);
}
