import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpenFile } from './storage-files.ts';
import type { DiskSpec } from './types.ts';
import { createVolumeIo } from './volume-io.ts';

test('a long series of writes leaves little for the last flush', async () => {
  const flushed_at: number[] = [];
  let written_mib = 0;
  const file = { write: async () => void written_mib++, sync: async () => void flushed_at.push(written_mib) };
  const io = createVolumeIo((_disk, _flags, use) => use(file as unknown as OpenFile, ''));
  const chunk = Buffer.alloc(1 << 20);
  for (let at = 0; at < 600; at++) await io.write({ uuid: 'a' } as DiskSpec, at * chunk.length, chunk);
  assert.deepEqual(flushed_at, [256, 512]);
});
