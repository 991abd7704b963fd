import assert from 'node:assert/strict';
import test from 'node:test';
import { ErrorAnswers } from './error-answers.ts';
import { chunks, everySplit, reply, request } from './testing/nbd-bytes.ts';

const data = Buffer.alloc(50, 0x25);
const requests = Buffer.concat([
  request({ type: 'write', handle: 1n, data }),
  request({ type: 'flush', handle: 2n }),
  request({ type: 'read', handle: 3n, length: 4096 }),
  request({ type: 'write', handle: 4n, data }),
  request({ type: 'disconnect', handle: 5n }),
]);
const answers = Buffer.concat([1n, 2n, 3n, 4n].map((handle) => reply(handle, handle === 2n ? 0 : 5)));

test('every request but a disconnect is answered once, and only a flush after an error succeeds', () => {
  for (const list of [...everySplit(requests), chunks(requests, 1)]) {
    const stub = new ErrorAnswers();
    assert.deepEqual(Buffer.concat(list.flatMap((chunk) => stub.push(chunk))), answers);
    assert.equal(stub.fault, null);
  }
});

test('a write is answered when all of its data has come, not before', () => {
  const stub = new ErrorAnswers();
  const write = request({ type: 'write', handle: 1n, data });
  assert.deepEqual(stub.push(write.subarray(0, -1)), []);
  assert.deepEqual(stub.push(write.subarray(-1)), [reply(1n, 5)]);
});

test('an invalid request is not answered, and neither is any later request', () => {
  const stub = new ErrorAnswers();
  const good = request({ type: 'flush', handle: 1n });
  assert.deepEqual(stub.push(Buffer.concat([good, Buffer.alloc(28)])), [reply(1n, 5)]);
  assert.match(stub.fault?.message ?? '', /request magic is 0x0/);
  assert.deepEqual(stub.push(good), []);
});
