/** Tests real guests on btrfs: a quota pauses them, and a bad sector does not. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { createBtrfs, needsBtrfs } from '../../../testing/btrfs.ts';
import {
  failed_sign,
  filled_sign,
  filling_disk_bytes,
  fillingSector,
  stride_bytes,
} from '../../../testing/filling-guest.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestSpec } from '../../types.ts';
import { consoleOf, type Side, stateOn, twoHosts } from '../testing/migration.ts';

const skip = (await needsBtrfs()) || (await needsQemu());
const native = { disk_aio: 'native', disk_cache: 'none', sandbox: true };

/** @param block Is written where the guest makes its tenth write. */
async function prepare(t: TestContext, hvparams: GuestSpec['hvparams'], block = Buffer.alloc(0)) {
  const { source, target } = await twoHosts(t, false);
  const btrfs = await createBtrfs();
  t.after(() => btrfs.remove());
  const pool = await btrfs.subvolume('pool');
  const path = join(pool, 'disk');
  await using file = await open(path, 'w');
  await file.truncate(filling_disk_bytes);
  await file.write(fillingSector());
  await file.write(block, 0, block.length, 10 * stride_bytes);
  await file.sync();
  const guest = guestSpec({
    disks: [{ path, mode: 'rw', uuid: randomUUID() }],
    memory_mib: 16,
    protected: true,
    hvparams: { serial_console: true, ...hvparams },
  });
  return { source, target, btrfs, pool, path, guest };
}

async function hasEnded(side: Side, guest: GuestSpec): Promise<boolean> {
  const text = await consoleOf(side, guest);
  return text.includes(filled_sign) || text.includes(failed_sign);
}

async function runUntilStopped(side: Side, guest: GuestSpec): Promise<void> {
  await side.driver.resume(guest.name);
  const hasStopped = async () => (await hasEnded(side, guest)) || (await stateOn(side)) === 'paused';
  await waitFor('an end or a pause', 60_000, hasStopped);
}

/** Lets a guest that has not run yet reach a quota, raises the quota, and checks that no write is lost. */
async function checkPause(side: Side, { btrfs, pool, path, guest }: Awaited<ReturnType<typeof prepare>>) {
  await btrfs.limit(pool, '1M');
  await runUntilStopped(side, guest);
  assert.equal(await hasEnded(side, guest), false, await consoleOf(side, guest));
  assert.deepEqual((await side.driver.list())[0]!.full_disks, [0]);
  await btrfs.limit(pool, 'none');
  await waitFor('the end of the writes', 60_000, async () => {
    await side.driver.retryWrites(guest.name);
    return await hasEnded(side, guest);
  });
  assert.ok((await consoleOf(side, guest)).includes(filled_sign));
  const content = await readFile(path);
  for (let at = 0; at < filling_disk_bytes; at += stride_bytes)
    assert.equal(content.readUInt16LE(at + 510), 0xaa55, `the write at ${at} is lost`);
}

for (const hvparams of [
  {},
  { disk_type: 'ide', disk_cache: 'writethrough' },
  native,
  { disk_aio: 'io_uring' },
])
  test(`a quota pauses a guest until it is raised, with ${JSON.stringify(hvparams)}`, { skip }, async (t) => {
    const rig = await prepare(t, hvparams);
    await rig.source.driver.start(rig.guest, { paused: true });
    await checkPause(rig.source, rig);
  });

test('a quota pauses a guest that writes to a hotplugged disk', { skip }, async (t) => {
  const rig = await prepare(t, native);
  const { source, guest } = rig;
  await source.driver.start({ ...guest, disks: [] }, { paused: true });
  await source.driver.hotplug.plug(guest.name, guest);
  await checkPause(source, rig);
});

test('a quota pauses a guest that has migrated', { skip }, async (t) => {
  const rig = await prepare(t, native);
  const { source, target, guest } = rig;
  await source.driver.start(guest, { paused: true });
  const copy = { ...(await source.driver.describe(guest.name)), epoch: 2 };
  assert.equal(copy.disks[0]!.needs_threads, undefined, 'an older target would record the flag');
  await target.driver.migration.receive(copy, false, '127.0.0.1', 0);
  const endpoint = await target.driver.migration.endpoint(guest.name);
  const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: true, capabilities: [] };
  await source.driver.migration.send(guest.name, endpoint, limits, () => undefined, t.signal);
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await checkPause(target, rig);
});

test('a guest gets the error of a bad sector, and keeps running', { skip }, async (t) => {
  const block = randomBytes(4096);
  const { source, btrfs, guest } = await prepare(t, {}, block);
  await btrfs.damage(block);
  await source.driver.start(guest, { paused: true });
  await runUntilStopped(source, guest);
  assert.equal(await stateOn(source), 'running');
  assert.ok((await consoleOf(source, guest)).includes(failed_sign));
});
