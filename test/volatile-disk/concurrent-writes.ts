/**
 * Writes to a mirrored disk from many writers at once, and checks after each durable write that both replicas
 * have synced it. The loads alternate, so that the gate starts and stops batching the writes.
 */
import assert from 'node:assert/strict';
import { closeSync, mkdtempSync, openSync, readSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { TestContext } from 'node:test';
import { addDisk, createHost, type Hosts } from '../../bench/mirror-disks.ts';
import { NbdConnection } from '../../src/drivers/nbd/nbd-connection.ts';
import { createLocalProcessKeeper } from '../../src/drivers/process/testing/local-process-keeper.ts';
import { mountVolatileDisk } from './volatile-disk.ts';

const block_bytes = 4096;

export async function checkConcurrentWrites(t: TestContext): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'fua-'));
  const stores = ['disk-a', 'disk-b'].map((name) => join(dir, name));
  // The secondary is slower, so that a flush which does not wait for it is noticed.
  const disks = await Promise.all(
    stores.map((store, at) => mountVolatileDisk(store, { sync_delay_ms: 2 * at })),
  );
  const keepers = stores.map(() => createLocalProcessKeeper());
  const [children, stable]: [Hosts['children'], number[]] = [[], []];
  t.after(async () => {
    for (const fd of stable) closeSync(fd);
    for (const child of children) await child.end();
    for (const keeper of keepers) await keeper.close();
    for (const disk of disks) await disk.unmount();
    rmSync(dir, { recursive: true });
  });
  const [primary, secondary] = [
    createHost(join(dir, 'a'), keepers[0]!),
    createHost(join(dir, 'b'), keepers[1]!),
  ];
  const { socket, replicas } = await addDisk({ dir, primary, secondary, keepers, children }, stores);
  stable.push(...replicas.map((path, at) => openSync(join(disks[at]!.stable_dir, basename(path)), 'r')));
  const guest = await NbdConnection.open({ socket, name: 'disk0' });

  let writes = 0;
  async function writer(count: number, how: 'fua' | 'flush' | 'cached'): Promise<void> {
    for (let done = 0; done < count; done += 1) {
      // QEMU sends only one write at a time for each 64 KiB.
      const offset = 17 * block_bytes * writes++;
      const data = Buffer.alloc(block_bytes, 1);
      await guest.write(data, offset, { durable: how === 'fua' });
      if (how === 'flush') await guest.flush();
      for (const [replica, fd] of how === 'cached' ? [] : stable.entries()) {
        const found = Buffer.alloc(block_bytes);
        readSync(fd, found, 0, block_bytes, offset);
        assert.ok(found.equals(data), `replica ${replica} has not synced the write at ${offset} (${how})`);
      }
    }
  }
  const deep = (count: number) => Array.from({ length: 16 }, () => writer(count, 'fua'));
  try {
    await Promise.all([writer(40, 'flush'), writer(200, 'cached')]);
    await Promise.all(deep(30));
    await writer(3, 'cached');
    await writer(20, 'flush');
    assert.partialDeepStrictEqual(await primary.status(), [{ fast_path: true }]);
    await Promise.all([...deep(10), writer(100, 'cached')]);
    await writer(300, 'cached');
    await Promise.all(deep(3));
  } finally {
    guest.close();
  }
}
