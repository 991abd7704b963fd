/**
 * Tests the fast path between two disk gates. The secondary's native thread writes to a file, and the tests
 * control its syncs. The fake NBD export keeps its data in memory, and represents the data that was written
 * durably.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { createServer } from 'node:net';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, it, mock, type TestContext } from 'node:test';
import { TLSSocket } from 'node:tls';
import { compileNative } from '../../scripts/build-native.mjs';
import { flushes_suffix } from '../drivers/mirror/gate/nbd-wire.ts';
import { waitFor } from '../drivers/testing/wait-for.ts';
import { gate_limits } from './limits.ts';
import { FakeExport } from './testing/fake-export.ts';
import { FlushClient } from './testing/flush-client.ts';

const dir = fs.mkdtempSync(join(tmpdir(), 'fast-path-'));
const compiled = compileNative(join(import.meta.dirname, '../..'), join(dir, 'module'), [
  '-Werror',
  '-Wl,--wrap=fdatasync',
  `-DTEST_SOCKET="${dir}/syncs"`,
  'src/gate/testing/held-syncs.c',
]);
const skip = compiled.error?.code === 'ENOENT' && 'needs a C compiler (apt install gcc libc6-dev)';
const test = (name, run) => it(name, { skip }, run);
const { dlopen } = process;
mock.method(process, 'dlopen', (module, path) =>
  dlopen(module, path.endsWith('fast-path.node') ? join(dir, 'module') : path),
);
const { block, identity, isPending, Rig, size_bytes, timeout_ms } = await import('./testing/rig.ts');

/** Is called for each sync of the file. Calling `done` ends the sync with an errno, or with 0 for success. */
let onSync = (done) => done(0);
const syncs = createServer((socket) => onSync((errno) => socket.resume().end(Buffer.of(errno)))).listen(
  join(dir, 'syncs'),
);
after(() => {
  syncs.close();
  fs.rmSync(dir, { recursive: true });
});

test('the fast path compiles without a warning', () =>
  assert.deepEqual([compiled.status, compiled.stderr], [0, '']));

const { disk, epoch } = identity;
/** The gate never writes this much with O_DSYNC, so it goes either to the cache or to the export. */
const large = (byte) => Buffer.alloc(2 * gate_limits.max_small_write_bytes, byte);

/** @param announces whether the guest announces its flushes. Its last write is then not being synced yet. */
async function start(t: TestContext, announces = false) {
  const held = [];
  let holds = false;
  const release = (error = 0) => {
    holds = false;
    for (const done of held.splice(0)) done(error);
  };
  t.after(() => release());
  onSync = (done) => (holds ? held.push(done) : done(0));
  // The last sync of a connection must not reach the next test.
  t.after(() => rig.fence(epoch + 1, true));
  const rig = await Rig.joined(t);
  const nameFile = (role) => rig[role].ask('file', { role, disk, path: rig.path(`${role}.image`) });
  for (const role of ['primary', 'replica']) {
    fs.writeFileSync(rig.path(`${role}.image`), Buffer.alloc(size_bytes));
    await nameFile(role);
  }
  const qemu = rig.qemu(disk + flushes_suffix);
  const flushClient = (name) => FlushClient.open(t, rig.path('disk.f'), name);
  const announcements = announces ? await flushClient(disk + flushes_suffix) : null;
  const flushes = announces ? await flushClient(disk) : rig.qemu(disk, 'disk.f');
  const world = {
    rig,
    qemu,
    flushes,
    announcements,
    held,
    release,
    hold() {
      holds = true;
    },
    nameFile,
    write(data) {
      fs.writeFileSync(rig.path('primary.image'), data, { flag: 'r+' });
      return qemu.write(0, data);
    },
    isCached: (data) => fs.readFileSync(rig.path('replica.image')).subarray(0, data.length).equals(data),
    isDurable: (data) => rig.storage.content.subarray(0, data.length).equals(data),
    status: async () => (await rig.primary.ask('status')).disks[0],
    sync: () => waitFor('a sync', timeout_ms, () => held.length > 0),
  };
  await waitFor('a cached write', timeout_ms, async () => {
    await world.write(large(1));
    return world.isCached(large(1));
  });
  await flushes.flush();
  holds = true;
  assert.equal(await world.write(large(2)), 0);
  assert.deepEqual([world.isCached(large(2)), world.isDurable(large(2))], [true, false]);
  if (!announces) await world.sync();
  return world;
}

test('a flush waits for a sync that began after the last write', async (t) => {
  const { rig, flushes, held, write, sync, release, status } = await start(t);
  assert.equal(await write(large(3)), 0);
  const flushed = flushes.flush();
  assert.ok(await isPending(rig, flushed));
  held.shift()(0);
  await sync();
  assert.ok(await isPending(rig, flushed));
  release();
  assert.equal(await flushed, 0);
  assert.equal((await status()).unsynced, 0);
});

test('an announced flush waits for the writes before its announcement, and for no later one', async (t) => {
  const { rig, flushes, announcements, held, write, sync, release } = await start(t, true);
  await announcements.flush();
  await sync();
  await write(large(3));
  const flushed = flushes.flush();
  assert.ok(await isPending(rig, flushed));
  held.shift()(0);
  await flushed;
  // The announcement does not count for a second flush.
  const next = flushes.flush();
  await sync();
  assert.ok(await isPending(rig, next));
  release();
  await next;
});

test('the fast path takes over a connection for announcements that comes late', async (t) => {
  const { rig, flushes, write, release, status } = await start(t);
  release();
  await rig.qemu(disk + flushes_suffix, 'disk.f').flush();
  assert.equal((await status()).fast_path, false);
  await flushes.flush();
  await waitFor('the fast path', timeout_ms, () =>
    write(large(3)).then(async () => (await status()).fast_path),
  );
});

test('while a flush is answered in advance, only synced writes are answered', async (t) => {
  const { rig, flushes, announcements, held, write, sync, release, hold, status } = await start(t, true);
  release();
  for (let count = 0; flushes.early_answers === 0; count += 1) {
    assert.ok(count < 5_000, 'the gate does not batch the writes');
    await announcements.flush();
    await write(block(3));
    await status();
    if (flushes.early_answers === 0) await flushes.flush();
  }
  // These writes end the batching, but leave its answers unused.
  for (let count = 0; count < 20; count += 1) await write(block(4));
  hold();
  const written = write(block(5));
  await sync();
  assert.ok(await isPending(rig, written));
  assert.equal(held.length, 1);
  release();
  await written;
  // The gate withdraws the answers, so that a guest which has stopped flushing does not stay slow.
  for (let count = 0; count < 300; count += 1) assert.equal(await write(block(6)), 0);
  await waitFor('the connections to end', timeout_ms, () => flushes.is_closed && announcements.is_closed);
});

test('no write is cached during a resync, or for a connection that has not declared its flushes', async (t) => {
  const { rig, qemu, write, release, isDurable } = await start(t);
  release();
  await rig.primary.ask('compare', { role: 'primary', disk, on: true });
  for (const byte of [3, 4]) await write(large(byte));
  assert.ok(isDurable(large(4)));
  await rig.primary.ask('compare', { role: 'primary', disk, on: false });
  qemu.close();
  const old = rig.qemu();
  for (const byte of [5, 6]) await old.write(0, large(byte));
  assert.ok(isDurable(large(6)));
});

test('after a failed sync, the writes are sent again before the flush is answered', async (t) => {
  const { rig, flushes, release, isDurable } = await start(t);
  const flushed = flushes.flush();
  release(constants.errno.EIO);
  assert.equal(await flushed, 0);
  assert.ok(isDurable(large(2)));
  assert.equal((await rig.replica.ask('compare', { role: 'replica', disk, on: true })).compares, false);
});

test('after a failed sync, the next export uses the fast path again', async (t) => {
  const { rig, flushes, write, release, nameFile, status } = await start(t);
  release(constants.errno.EIO);
  await flushes.flush();
  const next = await FakeExport.start(rig.path('next'), size_bytes);
  t.after(() => next.close());
  await rig.tellReplica({ epoch: epoch + 1, export: { socket: rig.path('next') } });
  await nameFile('replica');
  await rig.tellPrimary({ epoch: epoch + 1 });
  await waitFor('the fast path', timeout_ms, async () => {
    await write(large(3));
    return (await status()).fast_path;
  });
});

test('an I/O error of the primary replica is reported when the writes cannot be sent again', async (t) => {
  const { rig, flushes, release, status } = await start(t);
  // The first page of a process is not mapped, so reading it fails with EIO.
  await rig.primary.ask('file', { role: 'primary', disk, path: '/proc/self/mem' });
  const flushed = flushes.flush();
  release(constants.errno.EIO);
  await waitFor('the error', timeout_ms, async () => (await status()).read_failed === true);
  assert.ok(await isPending(rig, flushed));
});

test('a hung primary replica during a resend is not reported as a stall of the secondary', async (t) => {
  const { rig, release, status } = await start(t);
  // Opening a named pipe blocks until it has a writer.
  const path = rig.path('hung');
  execFileSync('mkfifo', [path]);
  await rig.primary.ask('file', { role: 'primary', disk, path });
  release(constants.errno.EIO);
  const waits = [];
  await waitFor('the time of the stall to stand still', timeout_ms, async () => {
    const { fast_path, waiting_ms } = await status();
    if (!fast_path && waiting_ms !== null) waits.push(waiting_ms);
    return waits.length > 10 && waits.at(-1) === waits.at(-10);
  }).finally(async () => {
    await rig.primary.ask('file', { role: 'primary', disk, path: rig.path('primary.image') });
    fs.closeSync(fs.openSync(path, 'r+'));
  });
  await waitFor('the writes', timeout_ms, async () => (await status()).unsynced === 0);
});

test('a restarted gate sends the unsynced writes again, although QEMU has nothing to write', async (t) => {
  const { rig, qemu, flushes, release, nameFile, isDurable } = await start(t);
  qemu.close();
  await rig.restartPrimary();
  release();
  assert.equal((await rig.tellPrimary()).unsynced, 1);
  const flushed = flushes.flush();
  await nameFile('primary');
  assert.equal(await flushed, 0);
  assert.ok(isDurable(large(2)));
  await rig.restartPrimary();
  assert.equal((await rig.tellPrimary()).unsynced, 0);
});

test('a release answers flushes, and the writes are sent again when the secondary returns', async (t) => {
  const { rig, qemu, flushes, release, status, isDurable } = await start(t);
  const flushed = flushes.flush();
  await rig.mode('hold', epoch);
  assert.ok(await isPending(rig, flushed));
  await rig.mode('release', epoch);
  assert.equal(await flushed, 0);
  qemu.close();
  release();
  assert.equal((await status()).unsynced, 1);
  await rig.mode('relay', epoch);
  await waitFor('the writes', timeout_ms, async () => (await status()).unsynced === 0);
  assert.ok(isDurable(large(2)));
});

test('a sync that hangs is a stall, although writes are still answered', async (t) => {
  const { write, status } = await start(t);
  await waitFor('a stall', timeout_ms, async () => {
    assert.equal(await write(block(3)), 0);
    return (await status()).stalled;
  });
});

test('a write beyond the limit waits for a sync, and a long sync counts as progress', async (t) => {
  const { rig, write, held, sync, status } = await start(t);
  for (let count = 1; count < 2048; count += 1) await write(block(3));
  const written = write(block(4));
  assert.ok(await isPending(rig, written));
  assert.equal((await status()).unsynced, 2048);
  held.shift()(0);
  assert.equal(await written, 0);
  await sync();
  let last_ms = 0;
  await waitFor('progress', timeout_ms, async () => {
    const before_ms = last_ms;
    last_ms = (await status()).waiting_ms;
    return last_ms !== null && last_ms < before_ms;
  });
});

test('fencing waits until the cached writes are synced, and no flush is answered afterwards', async (t) => {
  const { rig, flushes, held, write, sync, release } = await start(t);
  await write(large(3));
  const flushed = flushes.flush();
  const fenced = rig.fence(epoch, true);
  await rig.primary.event('refused');
  held.shift()(0);
  await sync();
  assert.ok(await isPending(rig, fenced));
  release();
  await fenced;
  assert.ok(await isPending(rig, flushed));
});

test('the fast path handles zeros and concurrent writes, and the export other requests', async (t) => {
  const { qemu, release, status, isCached } = await start(t);
  release();
  const data = randomBytes(size_bytes);
  const ends = [0, 1, 513, 16_897, 33_253, 300_001, 900_000, size_bytes];
  await Promise.all(ends.slice(1).map((end, at) => qemu.write(ends[at], data.subarray(ends[at], end))));
  assert.equal(await qemu.zero(1000, 400_000), 0);
  assert.equal(await qemu.flush(), 0);
  assert.ok(isCached(data.fill(0, 1000, 401_000)));
  assert.partialDeepStrictEqual(await status(), { fast_path: true, unsynced: 0, waiting_ms: null });
  assert.deepEqual(await qemu.read(0, 4096), block(1));
  assert.equal((await status()).fast_path, false);
});

test('ends with different keys exchange nothing, and the guest continues on the ordinary path', async (t) => {
  const { rig, write, release, isCached, isDurable } = await start(t);
  release();
  const keys = t.mock.method(TLSSocket.prototype, 'exportKeyingMaterial', () => randomBytes(32));
  await rig.mode('hold', epoch);
  await rig.mode('relay', epoch);
  for (const byte of [3, 4]) assert.equal(await write(large(byte)), 0);
  assert.ok(keys.mock.callCount() >= 2);
  assert.ok(isDurable(large(4)) && isCached(large(2)));
});
