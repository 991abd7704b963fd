import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { because, infoOf, withInfo } from '../../errors/error-info.ts';
import { encode, max_frame_bytes } from './channel.ts';
import { callOver, openSocket } from './connect.ts';
import { listen } from './listen.ts';
import { CallRefused, key_refused, type LinkService } from './types.ts';

const key = { secret: 'secret', server: 'dr' };
/** The tick is so long that no connection is closed for being idle. */
const slow_tick_ms = 600_000;
const limit = { timeout: 30_000 };

async function serve(
  t: TestContext,
  service: Partial<LinkService> = {},
  tick_ms = slow_tick_ms,
): Promise<string> {
  const echo: LinkService = { keys: () => [key], answer: async (_key, _name, params) => params };
  const listener = await listen({ host: '127.0.0.1', port: 0 }, { ...echo, ...service }, tick_ms);
  t.after(listener.close);
  return `127.0.0.1:${listener.port}`;
}

const closed = (socket: Socket): Promise<unknown> =>
  new Promise((resolve) => socket.resume().on('close', resolve));
const never = (): Promise<never> => new Promise(() => undefined);

function frame(text: string, length = text.length): Buffer {
  const header = Buffer.alloc(8);
  header.writeUInt32BE(length);
  return Buffer.concat([header, Buffer.from(text)]);
}

test('many calls share one connection, and their bytes arrive unchanged', limit, async (t) => {
  const socket = await openSocket(await serve(t), key);
  assert.equal(socket.getProtocol(), 'TLSv1.3');
  const link = callOver(socket, slow_tick_ms);
  const sent = Array.from({ length: 40 }, (_, at) => ({ at, bytes: randomBytes(at * 5_001) }));
  assert.deepEqual(await Promise.all(sent.map((params) => link.call('echo', params))), sent);
  await assert.rejects(link.call('echo', { bytes: Buffer.alloc(max_frame_bytes) }), /expected at most/);
});

test("the reason of a handler's error arrives, and its text gives none", limit, async (t) => {
  const error = (name: string) => withInfo(new Error('there is no call'), because(name as 'other'));
  const address = await serve(t, { answer: (_key, name) => Promise.reject(error(name)) });
  const link = callOver(await openSocket(address, key), slow_tick_ms);
  for (const reason of ['no-space', 'other'] as const)
    assert.deepEqual(await link.call(reason, null).catch(infoOf), because(reason));
});

test('an error of the handler is a refusal, and the connection stays open', limit, async (t) => {
  const address = await serve(t, { answer: () => Promise.reject(new Error('no')) });
  const link = callOver(await openSocket(address, key), slow_tick_ms);
  await assert.rejects(link.call('any', null), CallRefused);
  assert.ok(link.isOpen());
});

test('a wrong key is refused, and so is the right key of the other direction', limit, async (t) => {
  const address = await serve(t);
  for (const change of [{ secret: 'other' }, { server: 'prod' }])
    await assert.rejects(openSocket(address, { ...key, ...change }), { message: key_refused });
});

test('oversized, malformed and too many calls end the connection', limit, async (t) => {
  const address = await serve(t, { answer: never });
  const many = Buffer.concat(Array.from({ length: 17 }, (_, id) => encode({ id, call: 'any' })));
  for (const bytes of [frame('', max_frame_bytes + 1), frame('{"id":'), frame('[]'), many]) {
    const socket = await openSocket(address, key);
    socket.write(bytes);
    await closed(socket);
  }
});

test('a call fails when the other side is silent', limit, async (t) => {
  const link = callOver(await openSocket(await serve(t, { answer: never }), key), 5);
  await assert.rejects(link.call('any', null), /nothing has arrived/);
});

test('a slow call keeps its connection, until its key is removed', limit, async (t) => {
  let ticks = 0;
  const address = await serve(t, { answer: never, keys: () => (++ticks < 20 ? [key] : []) }, 20);
  await assert.rejects(callOver(await openSocket(address, key), 20).call('any', null));
  assert.equal(ticks, 20);
});

test('large messages that arrive together are all answered', limit, async (t) => {
  const link = callOver(await openSocket(await serve(t), key), slow_tick_ms);
  const sent = Array.from({ length: 12 }, (_, at) => ({ text: 'x'.repeat((at % 3) * 100_000) }));
  assert.deepEqual(await Promise.all(sent.map((params) => link.call('echo', params))), sent);
});
