import assert from 'node:assert/strict';
import { test } from 'node:test';
import { command, requestHeader } from '../../../mirror/gate/nbd-wire.ts';
import { PendingCount } from './pending-count.ts';

const bytes = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const zeros = (length: number): string => '00'.repeat(length);

const conversation = [
  ['fromServer', Buffer.from('NBDMAGICIHAVEOPT\0\x03'), 0],
  ['fromClient', bytes('00000003'), 0],
  ['fromClient', bytes('49484156454f5054 00000007 00000002 6162'), 1],
  ['fromServer', bytes('0003e889045565a9 00000007 00000003 00000001 00'), 1],
  ['fromServer', bytes('0003e889045565a9 00000007 00000001 00000000'), 0],
  // A request counts only once the server has all of it.
  ['fromClient', requestHeader(command.write, 0, 1n, 0, 100), 0],
  ['fromClient', Buffer.alloc(100), 1],
  ['fromClient', bytes(`21e41c71 0000 0000 ${zeros(23)} 64`), 2],
  ['fromServer', bytes(`6e8a278c 0000 0001 ${zeros(23)} 6c ${zeros(108)}`), 2],
  ['fromServer', bytes(`6e8a278c 0001 0000 ${zeros(24)}`), 1],
  ['fromServer', bytes(`668e33ef 0001 8001 ${zeros(8)} 00000006 0000001c 0000`), 0],
] as const;

test('the count and the error do not depend on how the bytes arrive', () => {
  for (const size of [1, 7, 1000]) {
    const count = new PendingCount();
    for (const [direction, message, pending] of conversation) {
      assert.equal(count.error, 0);
      for (let at = 0; at < message.length; at += size) count[direction](message.subarray(at, at + size));
      assert.equal(count.pending, pending);
    }
    assert.equal(count.error, 28);
    assert.throws(() => count.fromClient(bytes('01020304')), /unknown NBD message/);
  }
});
