/**
 * Tests the gate's shortcuts for small writes. The fake export keeps its data in memory, so the file contains
 * only what the gate has written directly.
 */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import test, { type TestContext } from 'node:test';
import { waitFor } from '../drivers/testing/wait-for.ts';
import { gate_limits } from './limits.ts';
import { FakeExport } from './testing/fake-export.ts';
import type { NbdClient } from './testing/nbd-client.ts';
import { block, identity, isPending, Rig, size_bytes, timeout_ms } from './testing/rig.ts';

const { disk } = identity;
const fileBytes = (rig: Rig, offset: number, length = 4096): Buffer =>
  fs.readFileSync(rig.path('image')).subarray(offset, offset + length);

/** Resolves when the secondary's gate has opened the file and writes to it. */
async function withFile(t: TestContext): Promise<{ rig: Rig; qemu: NbdClient }> {
  const rig = await Rig.joined(t);
  fs.writeFileSync(rig.path('image'), Buffer.alloc(size_bytes));
  await rig.replica.ask('file', { role: 'replica', disk, path: rig.path('image') });
  const qemu = rig.qemu();
  await waitFor('a direct write', timeout_ms, async () => {
    await qemu.write(0, block(1));
    return fileBytes(rig, 0).equals(block(1));
  });
  return { rig, qemu };
}

/** Makes the disk hang in a write of sevens at offset 8192. `finish` lets that write proceed, or fails it. */
async function hungWrite(t: TestContext, qemu: NbdClient) {
  const write = t.mock.method(fs, 'write', () => undefined);
  const written = qemu.write(8192, block(7));
  const call = await waitFor('the write', timeout_ms, () => write.mock.calls[0]);
  write.mock.restore();
  const given: readonly unknown[] = call.arguments;
  const finish = (error?: object): void => {
    if (error === undefined) Reflect.apply(fs.write, fs, given);
    else (given.at(-1) as (error: object) => void)(error);
  };
  return { written, finish, fd: Number(given[0]) };
}

test('small writes go to the file; large ones and those beyond its end go to the export', async (t) => {
  const { rig, qemu } = await withFile(t);
  const small = Buffer.from(Array.from({ length: gate_limits.max_small_write_bytes }, (_, at) => at % 251));
  assert.equal(await qemu.write(4096, small), 0);
  assert.ok(fileBytes(rig, 4096, small.length).equals(small));

  const large = Buffer.alloc(gate_limits.max_collected_bytes + 4096, 9);
  assert.equal(await qemu.write(0, large), 0);
  assert.ok(rig.storage.content.subarray(0, large.length).equals(large));
  assert.deepEqual(fileBytes(rig, 0), block(1));

  await qemu.write(size_bytes - 512, block(3));
  assert.equal(fs.statSync(rig.path('image')).size, size_bytes);
});

test('a direct write is acknowledged only when it is durable, and delays no other request', async (t) => {
  const { rig, qemu } = await withFile(t);
  const { written, finish, fd } = await hungWrite(t, qemu);
  const [, flags = ''] = /flags:\s*(\d+)/.exec(fs.readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8')) ?? [];
  assert.ok(Number.parseInt(flags, 8) & fs.constants.O_DSYNC);
  assert.equal(await qemu.write(65_536, block(8)), 0);
  assert.deepEqual(await qemu.read(65_536, 4096), block(8));
  await rig.primary.event('stalled');
  assert.ok(await isPending(rig, written));
  finish();
  assert.equal(await written, 0);
  assert.deepEqual(fileBytes(rig, 8192), block(7));
});

test('fencing waits for a direct write even if the export is gone', async (t) => {
  const { rig, qemu } = await withFile(t);
  const { written, finish, fd } = await hungWrite(t, qemu);
  await rig.storage.close();
  const fenced = rig.fence(identity.epoch, true);
  await rig.primary.event('refused');
  assert.ok(await isPending(rig, fenced));
  finish();
  await fenced;
  assert.deepEqual(fileBytes(rig, 8192), block(7));
  assert.notEqual(fs.statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })?.isFile(), true);
  assert.ok(await isPending(rig, written));
  await rig.replica.ask('remove', { role: 'replica', disk });
});

test('a new export gets no connection while a direct write of the previous one runs', async (t) => {
  const { rig, qemu } = await withFile(t);
  const { written, finish } = await hungWrite(t, qemu);
  const next = await FakeExport.start(rig.path('next'), size_bytes);
  t.after(() => next.close());
  const told = await rig.tellReplica({ export: { socket: rig.path('next') } });
  assert.equal(told['file'], null);
  await rig.primary.event('stalled');
  assert.equal(next.sessions, 0);
  finish();
  assert.equal(await written, 0);
  assert.equal(next.sessions, 1);
});

test('a failed direct write is repeated through the export, and the next export is not compared', async (t) => {
  const { rig, qemu } = await withFile(t);
  const { written, finish } = await hungWrite(t, qemu);
  finish({ code: 'ENOSPC' });
  assert.match((await rig.primary.event('dropped')).reason, /answered error 28/);
  assert.equal(await written, 0);
  assert.deepEqual(rig.storage.content.subarray(8192, 12_288), block(7));

  const compares: unknown[] = [];
  for (const name of ['second', 'third']) {
    await rig.tellReplica({ export: { socket: rig.path(name) } });
    compares.push((await rig.replica.ask('compare', { role: 'replica', disk, on: true }))['compares']);
  }
  assert.deepEqual(compares, [false, true]);
});

test('the primary syncs its replica while the secondary writes, and no reply waits for that', async (t) => {
  const rig = await Rig.joined(t);
  fs.writeFileSync(rig.path('image'), '');
  await rig.primary.ask('file', { role: 'primary', disk, path: rig.path('image') });
  const sync = t.mock.method(fs, 'fdatasync', () => undefined);
  const qemu = rig.qemu();
  const call = await waitFor('a sync', timeout_ms, async () => {
    assert.equal(await qemu.write(0, block(1)), 0);
    return sync.mock.calls[0];
  });
  assert.equal(await qemu.write(0, block(2)), 0);
  assert.equal(sync.mock.callCount(), 1);
  call.arguments[1]?.(null);

  const { written } = await rig.heldWrite(qemu);
  assert.equal(sync.mock.callCount(), 2);
  sync.mock.calls[1]?.arguments[1]?.(null);
  assert.ok(await isPending(rig, written));
  rig.storage.held[0]?.answer();
  assert.equal(await written, 0);
});
