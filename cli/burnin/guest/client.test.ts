import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { GuestClient, GuestSilent } from './client.ts';
import { checksum } from './protocol.ts';

const answer = (...words: number[]): string =>
  `!${[...words, checksum(words)].map((word) => word.toString(16)).join(' ')}\r\n`;

/** @param reply returns what the console prints after a request, which then arrives one byte at a time */
function clientOf(silence_ms: number, reply: (tag: number) => string): GuestClient {
  const line = new EventEmitter();
  const write = (request: Uint8Array): void => {
    const tag = Number.parseInt(Buffer.from(request).toString().slice(1), 16);
    for (const byte of Buffer.from(reply(tag))) line.emit('data', Uint8Array.of(byte));
  };
  return new GuestClient(
    { write, onData: (listener) => line.on('data', listener), onClose: () => undefined },
    silence_ms,
  );
}

test('the client ignores old and garbled answers, and asks again', async () => {
  let requests = 0;
  const client = clientOf(30_000, (tag) =>
    requests++ === 0
      ? answer(tag + 1, 1, 9, 0, 0, 0, 0) + answer(tag, 1, 0x12, 0, 0, 0, 0).replace(' 12 ', ' 1 ')
      : `Booting from Hard Disk!${answer(tag, 1, 3, 0, 0, 0, 0)}`,
  );
  assert.deepEqual(await client.check(), { bytes: 3 * 2 ** 20 });
});

test('progress extends the timeout, and other output does not', async () => {
  let requests = 0;
  await clientOf(700, (tag) => answer(tag, requests++ < 2 ? 0 : 1, 0, 0, 0, 0, 0)).check();
  await assert.rejects(clientOf(300, () => 'No bootable device.\r\n').check(), GuestSilent);
});
