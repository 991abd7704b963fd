/** Tests the console WebSockets. A Unix socket of the test plays the guest's console. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { settled } from '../../../runtime/testing/env.ts';
import { openLocalConsole } from '../../local/guests/console.ts';
import { mayUseConsole } from './routes/console-routes.ts';
import type { ConsoleSocket } from './testing/browser.ts';
import { sessionServer } from './testing/session-server.ts';

async function start(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'skein-console-'));
  const path = join(directory, 'serial.sock');
  const guests: Socket[] = [];
  const qemu = createServer((socket) => guests.push(socket.on('error', () => undefined))).listen(path);
  t.after(() => {
    qemu.close();
    for (const guest of guests) guest.destroy();
    rmSync(directory, { recursive: true });
  });
  const driver = { console: () => ({ kind: 'unix' as const, path, message: '' }) };
  return { guests, ...(await sessionServer(t, () => openLocalConsole(driver, 'web.shop'))) };
}

async function opened(console: ConsoleSocket): Promise<ConsoleSocket> {
  await once(console.socket, 'open');
  return console;
}

test('who may open a console', () => {
  for (const [kind, right, expected] of [
    ['user', '*:*', true],
    ['user', 'instance:*:*.shop', true],
    ['user', 'instance:console:*.bank', false],
    ['user', '*:read', false],
    ['file', '*:*', true],
    ['token', '*:*', false],
    ['token', 'instance:*', false],
    ['token', 'instance:read,console:web.shop', true],
  ] as const)
    assert.equal(mayUseConsole({ kind, rights: [right] }, 'web.shop'), expected, `${kind} ${right}`);
});

test('a refusal has a code that says whether to reconnect, and never reaches the guest', async (t) => {
  const { guests, world, user, browser } = await start(t);
  const [alice, reader, file_reader] = [
    await user('alice', 'operator'),
    await user('rita', 'read-only'),
    browser(),
  ];
  await file_reader.logIn('reader', 'pw');
  const code = async (from = alice, name = 'web.shop') => (await from.console(name, 'vnc').closed).code;
  await assert.rejects(alice.console('web.shop', 'vnc', { origin: 'https://example.com' }).closed, /403/);
  assert.deepEqual(
    [await code(browser()), await code(reader), await code(file_reader), await code(alice, 'nosuch')],
    [4401, 4403, 4403, 4404],
  );
  const missing = { ...world.guest.missing, vnc: 'é'.repeat(100) };
  world.guest = { running: true, missing, spice: null };
  assert.deepEqual(await alice.console('web.shop', 'vnc').closed, { code: 4409, reason: 'é'.repeat(61) });
  world.guest = { running: false, missing, spice: null };
  assert.equal(await code(), 4001);
  world.has_leader = false;
  assert.equal(await code(), 4503);
  assert.deepEqual(guests, []);
});

test('the audit trail learns who opened a console and who was refused', async (t) => {
  const { world, user, browser } = await start(t);
  await opened((await user('alice', 'admin')).console('web.shop', 'serial'));
  const reader = browser();
  await reader.logIn('reader', 'pw');
  await reader.console('web.shop', 'vnc').closed;
  assert.deepEqual(
    world.audited.map(({ kind, user, action, objects, result }) =>
      [kind, user, action, objects, result].join(),
    ),
    [
      'login,user alice,login,,success',
      'console,user alice,console.serial,web.shop,success',
      'login,file reader,login,,success',
      'refusal,file reader,console.vnc,web.shop,forbidden',
    ],
  );
});

test('viewers share a serial console, and lose it with their session or with the guest', async (t) => {
  const { guests, user, propose } = await start(t);
  const first = await opened((await user('alice', 'admin')).console('web.shop', 'serial'));
  const second = await opened((await user('bob', 'admin')).console('web.shop', 'serial'));
  assert.equal(guests.length, 1);
  const guest = guests[0]!;
  second.socket.send(Uint8Array.of(0, 255));
  assert.deepEqual([...(await once(guest, 'data'))[0]], [0, 255]);
  guest.write('login:');
  await Promise.all([first, second].map(({ socket }) => once(socket, 'message')));
  await propose({ type: 'user-remove', time: 1, name: 'alice' });
  assert.equal((await first.closed).code, 4401);
  guest.end(' bye');
  assert.equal((await second.closed).code, 4000);
  assert.deepEqual(
    [first, second].map(({ received }) => String(received())),
    ['login:', 'login: bye'],
  );
});

test('a browser that does not read holds the guest back, and loses nothing', async (t) => {
  const { guests, user } = await start(t);
  const { socket, closed, received } = await opened(
    (await user('alice', 'admin')).console('web.shop', 'serial'),
  );
  socket.pause();
  const [guest, size] = [guests[0]!, 32 * 1024 * 1024];
  guest.end(Buffer.alloc(size));
  for (let turn = 0; turn < 200; turn += 1) await settled();
  assert.ok(guest.writableLength > 0);
  socket.resume();
  assert.equal((await closed).code, 4000);
  assert.equal(received().length, size);
});

test('a browser that sends too large a frame or answers no ping is dropped', async (t) => {
  const { env, guests, user } = await start(t);
  const alice = await user('alice', 'admin');
  const large = await opened(alice.console('web.shop', 'serial'));
  large.socket.send(Buffer.alloc(64 * 1024 + 1));
  assert.equal((await large.closed).code, 1009);
  (await opened(alice.console('web.shop', 'serial'))).socket.pause();
  const released = once(guests.at(-1)!.resume(), 'close');
  await env.advance(75_000);
  await released;
});

test('the file for remote-viewer needs the right to the console', async (t) => {
  const { world, user } = await start(t);
  const [alice, reader] = [await user('alice', 'admin'), await user('rita', 'read-only')];
  const line = 'GET /skein/v1/instances/web.shop/console.vv';
  assert.equal(await alice.status(line), 400);
  world.guest = { ...world.guest, spice: { host: '192.0.2.1', port: 5901, ca: 'A\nB\n' } };
  assert.match(
    (await alice.ask(line)).text,
    /^\[virt-viewer]\ntype=spice\nhost=192.0.2.1\ntls-port=5901\nca=A\\nB\\n\n/,
  );
  assert.equal(await reader.status(line), 403);
});
