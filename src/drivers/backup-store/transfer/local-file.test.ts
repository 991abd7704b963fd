import assert from 'node:assert/strict';
import { randomFillSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { allocateShared } from '../../storage/shared-buffer.ts';
import { openFileSink, openFileSource } from './local-file.ts';

const block_bytes = 1 << 16;

/**
 * Only the second and the last buffer are suitable for direct I/O. The others are not in shared memory, or
 * have an unaligned address, length or file position.
 */
const mixedBuffers = (): Buffer[] => [
  Buffer.alloc(block_bytes),
  allocateShared(block_bytes),
  allocateShared(block_bytes + 1).subarray(1),
  allocateShared(7),
  allocateShared(block_bytes),
  Buffer.alloc(block_bytes - 7),
  allocateShared(block_bytes),
];

for (const [where, parent] of Object.entries({ 'on a disk': tmpdir(), 'in memory': '/dev/shm' }))
  test(`a file ${where} is written and read with aligned and unaligned buffers`, async (context) => {
    const dir = mkdtempSync(join(parent, 'skein-local-file-'));
    context.after(() => rmSync(dir, { recursive: true }));
    const path = join(dir, 'file');
    const parts = [...mixedBuffers(), Buffer.alloc(5)].map((part) => randomFillSync(part));
    const sink = await openFileSink(path);
    for (const part of parts) await sink.write(part);
    await sink.end();
    assert.ok(readFileSync(path).equals(Buffer.concat(parts)));

    const source = await openFileSource(path);
    for (const [at, into] of [...mixedBuffers(), allocateShared(block_bytes)].entries())
      assert.ok(into.subarray(0, await source.read(into)).equals(parts[at]!), `part ${at}`);
    assert.equal(await source.read(allocateShared(block_bytes)), 0);
    await source.close();
  });
