/** Returns a fake NBD export that serves `disk` from memory. It accepts requests in pieces of any size. */
import assert from 'node:assert/strict';
import test from 'node:test';
import * as fc from 'fast-check';
import { block_bytes, ChecksumClient, ChecksumServer } from './checksums.ts';
import { MessageTap } from './message-tap.ts';
import { command, request_header_bytes, requestPayload } from './nbd-wire.ts';
import { chunks, reply, request } from './testing/nbd-bytes.ts';

function exportOf(disk: Buffer): MessageTap {
  return new MessageTap(request_header_bytes, (bytes, at) => ({
    data_bytes: requestPayload(bytes, at) as number,
    replace(asked) {
      assert.equal(asked.readUInt16BE(4), 0, 'no flag that an export does not know');
      const offset = Number(asked.readBigUInt64BE(16));
      asked.copy(disk, offset, request_header_bytes);
      const length = asked.readUInt16BE(6) === command.read ? asked.readUInt32BE(24) : 0;
      return [reply(asked.readBigUInt64BE(8), 0, disk.subarray(offset, offset + length))];
    },
  }));
}

test('each of several concurrent writes is answered once, and only after its data is stored', async () => {
  const write = fc.record({
    length: fc.constantFrom(512, block_bytes - 512, block_bytes, 11 * block_bytes + 512),
    changed: fc.array(fc.nat(11)),
  });
  const sizes = fc.tuple(fc.integer({ min: 5_000, max: 200_000 }), fc.integer({ min: 1, max: 600 }));
  const holds = fc.property(fc.array(write, { maxLength: 4 }), sizes, (writes, [there, back]) => {
    const disk = Buffer.alloc(4 << 20);
    const [asker, teller, storage] = [new ChecksumClient(() => true), new ChecksumServer(), exportOf(disk)];
    const asked = writes.map(({ length, changed }, at) => {
      const data = Buffer.alloc(length);
      for (const block of changed) data[(block * block_bytes + 511) % length] = 1;
      return { type: 'write', handle: BigInt(at), offset: at << 20, data } as const;
    });
    const answered: number[] = [];
    const send = (pieces: readonly Buffer[]): void => {
      const replies = teller.replies.push(storage.push(teller.requests.push(asker.requests.push(pieces))));
      for (const answer of asker.replies.push(chunks(Buffer.concat(replies), back))) {
        const { handle, offset, data } = asked[Number(answer.readBigUInt64BE(8))]!;
        assert.deepEqual(answer, reply(handle));
        assert.ok(disk.subarray(offset, offset + data.length).equals(data));
        answered.push(Number(handle));
      }
      if (replies.length > 0) send([]);
    };
    for (const piece of chunks(Buffer.concat(asked.map(request)), there)) send([piece]);
    assert.deepEqual(answered.sort(), [...asked.keys()]);
  });
  await fc.assert(holds, { numRuns: 60 });
});

test('zeros may become holes on the secondary, and keep their other flags', () => {
  const zeros = (flags: number): Buffer => {
    const bytes = request({ type: 'write_zeroes', handle: 1n, offset: 4096, length: 16 << 20 });
    bytes.writeUInt16BE(flags, 4);
    return bytes;
  };
  const forwarded = (flags: number): Buffer =>
    Buffer.concat(new ChecksumServer().requests.push(chunks(zeros(flags), 5)));
  assert.deepEqual([0, 1, 2, 3].map(forwarded), [0, 1, 0, 1].map(zeros));
});
