import assert from 'node:assert/strict';
import { test } from 'node:test';
import { metadataSize } from './drbd.ts';

test("a disk of 4 TiB or more gets more than Ganeti's 128 MiB of metadata", () => {
  assert.deepEqual(
    [1, 3, 4, 8, 64].map((tib) => metadataSize(tib * 2 ** 20)),
    [128, 128, 256, 384, 2176],
  );
});
