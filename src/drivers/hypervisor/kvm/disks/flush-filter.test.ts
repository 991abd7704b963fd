/**
 * Tests which requests a real QEMU sends to the disk gate's two sockets (for writes and for flushes), and
 * which replies it waits for.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'node:test';
import { FakeExport } from '../../../../gate/testing/fake-export.ts';
import { command, flushes_suffix } from '../../../mirror/gate/nbd-wire.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import { connectQmp } from '../qmp.ts';
import { setUp } from '../testing/migration.ts';

const skip = await needsQemu();
const size_bytes = 1 << 20;
const timeout_ms = 30_000;

async function start(t, hvparams) {
  const { source, guest } = await setUp(t);
  await source.driver.stop(guest.name, 0);
  const [disk] = guest.disks;
  const [socket, flush_socket] = ['writes', 'flushes'].map((name) => join(source.dir, name));
  const writes = await FakeExport.start(socket, size_bytes, disk.uuid + flushes_suffix);
  const flushes = await FakeExport.start(flush_socket, size_bytes, disk.uuid);
  t.after(() => Promise.all([writes.close(), flushes.close()]));
  const disks = [{ ...disk, mirror: { socket, flush_socket, size_bytes, epoch: 1, even: true } }];
  await source.driver.start(
    { ...guest, disks, hvparams: { ...guest.hvparams, ...hvparams } },
    { paused: true },
  );
  const { mirror } = source.driver;
  const inSync = () =>
    waitFor('the mirror', timeout_ms, async () => (await mirror.jobs(guest.name))[0]?.state === 'in-sync');
  await inSync();
  assert.equal((await mirror.jobs(guest.name))[0].forwards_flushes, true);

  /**
   * Sends a request through the guest's device. Returns the secondary's first byte at each announcement and
   * flush that it waited for.
   */
  async function request(line) {
    const client = await connectQmp(join(source.dir, guest.name, 'qmp.sock'), { timeout_ms });
    const { qdev } = (await client.execute('query-block', undefined, timeout_ms)).find((one) => one.inserted);
    const seen = [];
    let is_done = false;
    flushes.behaviour = 'hold';
    const done = client
      .execute('human-monitor-command', { 'command-line': `qemu-io -d ${qdev} "${line}"` }, timeout_ms)
      .finally(() => {
        is_done = true;
        client.close();
      });
    await waitFor(line, timeout_ms, () => {
      for (const held of is_done ? [] : flushes.held.splice(0)) {
        assert.equal(held.type, command.flush);
        seen.push(writes.content[0]);
        held.answer();
      }
      return is_done;
    });
    await done;
    assert.deepEqual(flushes.held, []);
    flushes.behaviour = 'answer';
    assert.equal(writes.content[0], (await readFile(disk.path))[0]);
    return seen;
  }
  const renew = () => mirror.renew(guest.name, disk.uuid, 2, size_bytes).then(inSync);
  return { request, renew };
}

for (const disk_type of ['paravirtual', 'scsi-hd', 'ide'])
  test(`flushes and FUA writes of a ${disk_type} disk wait for the gate, also under a new job`, {
    skip,
  }, async (t) => {
    const { request, renew } = await start(t, { disk_type });
    assert.deepEqual(await request('write -P 1 0 4k'), []);
    assert.deepEqual(await request('flush'), [1, 1]);
    // The flush must reach the secondary even though QEMU considers the primary replica clean, because a
    // write may still be on its way to the secondary.
    assert.deepEqual(await request('flush'), [1, 1]);
    assert.deepEqual(await request('write -z 0 4k'), []);
    await renew();
    assert.deepEqual(await request('write -f -P 2 0 4k'), [2, 2]);
  });

test('with disk_cache=writethrough, every write waits for a flush', { skip }, async (t) => {
  const { request } = await start(t, { disk_cache: 'writethrough' });
  assert.deepEqual(await request('write -P 1 0 4k'), [1, 1]);
});

test('a disk with an I/O thread of its own is mirrored', { skip }, async (t) => {
  const kvm_extra = '-object iothread,id=io -global virtio-blk-device.iothread=io';
  const { request, renew } = await start(t, { disk_type: 'paravirtual', kvm_extra });
  await renew();
  assert.deepEqual(await request('write -f -P 1 0 4k'), [1, 1]);
});
