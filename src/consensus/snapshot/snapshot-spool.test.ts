import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diskError, MemoryDisk } from '../testing/memory-disk.ts';
import type { SnapshotSpool } from '../types.ts';
import { diskSpool, memorySpool } from './snapshot-spool.ts';

const chunks = Array.from({ length: 20 }, (_, i) => new Uint8Array(10 + i).fill(i));

async function readAll(spool: SnapshotSpool): Promise<Buffer> {
  const read: Uint8Array[] = [];
  for await (const chunk of spool.read()) read.push(chunk);
  return Buffer.concat(read);
}

for (const [name, make] of [
  ['on a disk', () => diskSpool(new MemoryDisk(), 64)],
  ['in memory', () => memorySpool()],
] as const) {
  test(`a spool ${name} returns what was appended, until it is cleared`, async () => {
    const spool = make();
    await spool.clear();
    assert.equal((await readAll(spool)).length, 0);
    for (const chunk of chunks) await spool.append(chunk);
    assert.deepEqual(await readAll(spool), Buffer.concat(chunks));
    assert.deepEqual(await readAll(spool), Buffer.concat(chunks), 'a second time');
    await spool.clear();
    assert.equal((await readAll(spool)).length, 0);
    await spool.append(chunks[3]!);
    assert.deepEqual(await readAll(spool), Buffer.from(chunks[3]!));
  });
}

test('a spool uses several small files, and clearing it removes only spool files', async () => {
  const disk = new MemoryDisk();
  for (const name of ['segment-1', 'snapshot-a', 'incoming', 'incoming-1.old']) await disk.open(name);
  const others = await disk.list();
  const former = diskSpool(disk, 64);
  for (const chunk of chunks) await former.append(chunk);
  const parts = (await disk.list()).filter((name) => /^incoming-\d+$/.test(name));
  assert.ok(parts.length > 3);
  for (const name of parts) assert.ok(disk.size(name) < 64 + 30, `${name} has ${disk.size(name)} bytes`);
  const spool = diskSpool(disk, 64);
  await spool.clear();
  assert.deepEqual(await disk.list(), others);
  assert.equal((await readAll(spool)).length, 0);
});

test('a spool never returns bytes that were corrupted on disk', async () => {
  const disk = new MemoryDisk();
  const spool = diskSpool(disk, 64);
  for (const chunk of chunks) await spool.append(chunk);
  const all = Buffer.concat(chunks);
  disk.flipBit('incoming-2', 17, 3);
  const read: Uint8Array[] = [];
  await assert.rejects(async () => {
    for await (const chunk of spool.read()) read.push(chunk);
  }, /incoming-2 is not what was written/);
  const given = Buffer.concat(read);
  assert.deepEqual(given, all.subarray(0, given.length));
});

test('a spool smaller than one file needs no disk space', async () => {
  const disk = new MemoryDisk({ capacity_bytes: 0 });
  const spool = diskSpool(disk, 1_000);
  for (const chunk of chunks) await spool.append(chunk);
  assert.deepEqual(await disk.list(), []);
  assert.deepEqual(await readAll(spool), Buffer.concat(chunks));
});

test('a spool reports a full disk, and clearing it frees the space', async () => {
  const disk = new MemoryDisk({ capacity_bytes: 100 });
  const spool = diskSpool(disk, 64);
  await assert.rejects(
    async () => {
      for (const chunk of chunks) await spool.append(chunk);
    },
    { code: 'ENOSPC' },
  );
  await spool.clear();
  assert.equal(disk.used_bytes, 0);
  disk.faults = {
    before: (operation) => {
      if (operation === 'write') throw diskError('EIO', operation);
    },
  };
  await assert.rejects(spool.append(Buffer.concat(chunks)), { code: 'EIO' });
});
