import assert from 'node:assert/strict';
import test from 'node:test';
import { randomFrom } from '../../../placement/model/random.ts';
import { reply_header_bytes, request_header_bytes } from './nbd-wire.ts';
import { chunks, everySplit, reply, request, type TestRequest } from './testing/nbd-bytes.ts';
import { TransmissionGuard } from './transmission-guard.ts';

const data = Buffer.from('some data of a write');
const asked: readonly TestRequest[] = [
  { type: 'write', handle: 1n, data },
  { type: 'read', handle: 2n, length: 7 },
  { type: 'flush', handle: 3n },
  { type: 'write', handle: 4n, data: Buffer.alloc(0) },
  { type: 'trim', handle: 5n, length: 1 << 30 },
  { type: 'write_zeroes', handle: 0xffff_ffff_ffff_ffffn, length: 4096 },
];
const requests = Buffer.concat(asked.map(request));
/** The replies are in a different order than the requests, which NBD allows. */
const replies = Buffer.concat([
  reply(3n),
  reply(2n, 0, Buffer.from('7 bytes')),
  reply(1n),
  reply(0xffff_ffff_ffff_ffffn),
  reply(5n),
  reply(4n),
]);

const guardFor = (errors: 'refuse' | 'pass' = 'refuse', max_in_flight = 16) =>
  new TransmissionGuard({ max_in_flight, errors });

/** Feeds the chunks to `push` and returns all bytes that it lets through. */
const passed = (push: (chunk: Buffer) => readonly Buffer[], list: readonly Buffer[]): Buffer =>
  Buffer.concat(list.flatMap((chunk) => push(chunk)));

/** A guard that has seen all requests. */
function asking(errors: 'refuse' | 'pass' = 'refuse'): TransmissionGuard {
  const guard = guardFor(errors);
  guard.requests(requests);
  return guard;
}

test('valid requests and replies pass unchanged, however the bytes are split', () => {
  for (const split of everySplit(requests)) {
    const guard = guardFor();
    assert.deepEqual(
      passed((chunk) => guard.requests(chunk), split),
      requests,
    );
    assert.equal(guard.in_flight, asked.length);
    assert.equal(guard.settled, false);
  }
  for (const list of [...everySplit(replies), chunks(replies, 1), chunks(replies, 17)]) {
    const guard = asking();
    assert.deepEqual(
      passed((chunk) => guard.replies(chunk), list),
      replies,
    );
    assert.equal(guard.in_flight, 0);
    assert.equal(guard.settled, true);
    assert.equal(guard.fault, null);
  }
});

test('the header of a write is held back until its first data arrives, however the bytes are split', () => {
  const lengths = asked.map((one) => request(one).length);
  const ends = lengths.map((_, index) => lengths.slice(0, index + 1).reduce((sum, length) => sum + length));
  for (let count = 0; count <= requests.length; count += 1) {
    // The guard holds back an incomplete request until it has received more than the request's header.
    const begun_at = ends.findLast((end) => end <= count) ?? 0;
    const expected = count - begun_at > request_header_bytes ? count : begun_at;
    for (const list of [[requests.subarray(0, count)], ...everySplit(requests.subarray(0, count))]) {
      const guard = guardFor();
      const passing = passed((chunk) => guard.requests(chunk), list);
      assert.deepEqual(passing, requests.subarray(0, expected), `${count} bytes`);
    }
  }
  const guard = guardFor();
  const write = request({ type: 'write', handle: 1n, data });
  assert.deepEqual(guard.requests(write.subarray(0, request_header_bytes)), []);
  assert.equal(guard.in_flight, 1);
  assert.equal(guard.settled, true, 'nobody has it');
  assert.deepEqual(Buffer.concat(guard.requests(write.subarray(request_header_bytes))), write);
  assert.equal(guard.settled, false);
});

test('a complete chunk is forwarded without being copied', () => {
  const guard = guardFor();
  assert.equal(guard.requests(requests)[0], requests);
  assert.equal(guard.replies(replies)[0], replies);
});

test('an error reply and all later replies are held back, however the bytes are split', () => {
  const good = Buffer.concat([reply(3n), reply(2n, 0, Buffer.from('7 bytes'))]);
  const bytes = Buffer.concat([good, reply(1n, 5), reply(4n)]);
  for (const list of [...everySplit(bytes), chunks(bytes, 1), chunks(bytes, 15)]) {
    const guard = asking();
    assert.deepEqual(
      passed((chunk) => guard.replies(chunk), list),
      good,
    );
    assert.match(guard.fault?.message ?? '', /the export answered error 5/);
  }
});

test('in pass mode, error replies are forwarded and carry no data', () => {
  const bytes = Buffer.concat([reply(2n, 5), reply(1n), reply(3n, 28)]);
  const guard = asking('pass');
  assert.deepEqual(
    passed((chunk) => guard.replies(chunk), chunks(bytes, 5)),
    bytes,
  );
  assert.equal(guard.in_flight, asked.length - 3);
  assert.equal(guard.fault, null);
});

const structured = Buffer.from('668e33ef00010000000000000000000100000000', 'hex');
for (const [what, bytes, message] of [
  ['a structured reply', structured, /reply magic is 0x668e33ef, expected 0x67446698/],
  ['a reply that was not asked for', reply(99n), /reply to 0x63, which matches no request/],
  ['a second reply to one request', Buffer.concat([reply(3n), reply(3n)]), /reply to 0x3, which matches no/],
] as const) {
  test(`${what} is a protocol error`, () => {
    const guard = asking();
    guard.replies(bytes);
    assert.match(guard.fault?.message ?? '', message);
    assert.deepEqual(guard.replies(reply(1n)), []);
  });
}

const header = request({ type: 'flush', handle: 9n });
const changed = (at: number, value: number): Buffer => {
  const bytes = Buffer.from(header);
  bytes.writeUInt16BE(value, at);
  return bytes;
};
for (const [what, bytes, message] of [
  ['extended headers', changed(0, 0x21e4), /request magic is 0x21e49513, expected 0x25609513/],
  ['block status', changed(6, 7), /command is 7, expected one of 0, 1, 2, 3, 4, 6/],
  [
    'a read that is too long',
    request({ type: 'read', handle: 9n, length: 0x2000001 }),
    /request for 33554433 bytes, expected at most 33554432/,
  ],
  ['a handle in flight', request({ type: 'flush', handle: 3n }), /request handle 0x3 is already in flight/],
] as const) {
  test(`a request with ${what} is a protocol error, and earlier requests pass`, () => {
    const guard = guardFor();
    assert.deepEqual(
      passed((chunk) => guard.requests(chunk), [requests, bytes, header]),
      requests,
    );
    assert.match(guard.fault?.message ?? '', message);
    assert.equal(guard.in_flight, asked.length, 'a request that did not pass is not in flight');
  });
}

test('the number of requests in flight is limited', () => {
  const guard = guardFor('refuse', 3);
  const passing = passed((chunk) => guard.requests(chunk), [requests]);
  assert.deepEqual(passing, Buffer.concat(asked.slice(0, 3).map(request)));
  assert.match(guard.fault?.message ?? '', /more than 3 requests in flight/);
});

test('a partly forwarded request does not keep the connection from counting as settled', () => {
  const guard = guardFor();
  guard.requests(request({ type: 'write', handle: 1n, data }));
  guard.requests(request({ type: 'write', handle: 2n, data }).subarray(0, 40));
  assert.equal(guard.settled, false);
  guard.replies(reply(1n));
  assert.equal(guard.settled, true);
  assert.equal(guard.in_flight, 1);
  guard.replies(reply(2n));
  assert.match(guard.fault?.message ?? '', /reply to 0x2 before its data was sent/);
});

test('a disconnect needs no reply, and a request after it is a protocol error', () => {
  const guard = guardFor();
  const disconnect = request({ type: 'disconnect', handle: 7n });
  assert.deepEqual(
    passed((chunk) => guard.requests(chunk), [disconnect]),
    disconnect,
  );
  assert.equal(guard.settled, true);
  assert.deepEqual(guard.requests(header), []);
  assert.match(guard.fault?.message ?? '', /a request after the disconnect/);
});

test('random input never throws, and only valid replies to pending requests pass', () => {
  for (let seed = 1; seed <= 500; seed += 1) {
    const random = randomFrom(seed);
    const below = (bound: number): number => Math.floor(random() * bound);
    const guard = guardFor();
    const handles = Array.from({ length: 8 }, (_, index) => BigInt(index));
    guard.requests(Buffer.concat(handles.map((handle) => request({ type: 'flush', handle }))));
    const stream = Buffer.concat(
      Array.from({ length: 12 }, () => {
        const bytes = reply(BigInt(below(10)), random() < 0.1 ? below(200) : 0);
        if (random() < 0.3) bytes[below(bytes.length)] = below(256);
        return random() < 0.1 ? bytes.subarray(0, below(bytes.length)) : bytes;
      }),
    );
    const whole = asReplies(stream, handles);
    let out = Buffer.alloc(0);
    for (let at = 0; at < stream.length;) {
      const step = 1 + below(40);
      out = Buffer.concat([out, ...guard.replies(stream.subarray(at, at + step))]);
      at += step;
    }
    assert.deepEqual(out, whole, `seed ${seed}`);
    guard.requests(Buffer.from(Array.from({ length: 200 }, () => below(256))));
  }
});

/** An independent model of the guard: returns the part of a reply stream before the first invalid header. */
function asReplies(stream: Buffer, handles: readonly bigint[]): Buffer {
  const open = new Set(handles);
  let at = 0;
  for (; at + reply_header_bytes <= stream.length; at += reply_header_bytes) {
    const [magic, error] = [stream.readUInt32BE(at), stream.readUInt32BE(at + 4)];
    if (magic !== 0x67446698 || error !== 0 || !open.delete(stream.readBigUInt64BE(at + 8))) break;
  }
  return stream.subarray(0, at);
}
