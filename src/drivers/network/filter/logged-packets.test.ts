import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { createPacketReader, decodePayload } from './logged-packets.ts';

test('a packet of any content and length can be read', async () => {
  const byte = fc.oneof(fc.constantFrom(0, 1, 6, 44, 58, 60, 0x45), fc.nat(255));
  const bytes = fc.array(byte, { maxLength: 128, size: 'max' });
  await fc.assert(
    fc.property(
      fc.constantFrom(0x0800, 0x0806, 0x86dd),
      bytes,
      (type, some) => void decodePayload(type, Buffer.from(some)),
    ),
    { numRuns: 2_000 },
  );
});

test('the stream may be cut anywhere', () => {
  const record = (mark: string) => `01000000000000000c0000000c0000000200000108000200000000${mark}`;
  const stream = Buffer.from('00'.repeat(24) + record('07') + record('09'), 'hex');
  for (let cut = 0; cut <= stream.length; cut++) {
    const packets = [stream.subarray(0, cut), stream.subarray(cut)].flatMap(createPacketReader());
    assert.deepEqual(
      packets.map(({ mark }) => mark),
      [7, 9],
    );
  }
});
