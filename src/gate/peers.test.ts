/** Tests which peers a disk gate accepts. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import test, { type TestContext } from 'node:test';
import { connect, type TLSSocket } from 'node:tls';
import { waitFor } from '../drivers/testing/wait-for.ts';
import { joinFrames } from '../runtime/frame-reader.ts';
import { gate_limits } from './limits.ts';
import { encodeObject, preambleOf } from './preamble.ts';
import { receiveObject, sendObject } from './sockets.ts';
import { block, identity, isPending, keys, Rig, timeout_ms } from './testing/rig.ts';
import { type TlsIdentity, tlsOptions } from './tls-identity.ts';

for (const [what, replica, primary, reason] of [
  ['another epoch', { epoch: 5 }, {}, 'mismatch: epoch is 4, expected 5'],
  ['another replica', { replica: 'n3' }, {}, 'mismatch: replica is "n2", expected "n3"'],
  ['another cluster', {}, { cluster: 'bal' }, 'mismatch: cluster is "bal", expected "lab"'],
  ['another size', {}, { size_bytes: 512 }, 'mismatch: size_bytes is 512, expected 1048576'],
  [
    'an export of another size',
    { size_bytes: 2 << 20 },
    { size_bytes: 2 << 20 },
    'export: size_bytes is 1048576, expected 2097152',
  ],
  ['no export', { export: { socket: '/nowhere/export' } }, {}, 'export: connect ENOENT /nowhere/export'],
  ['another export', { export: { name: 'f' } }, {}, 'export: the export closed the connection'],
  ['a primary that is not expected', { peer_fingerprint: keys.stranger.fingerprint }, {}, null],
] as const) {
  test(`with ${what}, writes wait until the configuration is corrected`, async (t) => {
    const rig = await Rig.start(t);
    await rig.tellReplica(replica);
    await rig.tellPrimary(primary);
    const qemu = rig.qemu();
    const written = qemu.write(0, block(3));
    if (reason === null) {
      await waitFor('a failed attempt', timeout_ms, async () => (await rig.primary.disk())['reason'] !== '');
    } else {
      assert.equal((await rig.primary.event('refused')).reason, reason);
      assert.equal((await rig.replica.event('refused')).reason, reason);
    }
    await rig.primary.event('stalled');
    assert.ok(await isPending(rig, written));
    assert.deepEqual([qemu.greetings, rig.storage.content[0]], [0, 0]);
    await rig.tellReplica({ epoch: 6 });
    await rig.tellPrimary({ epoch: 6 });
    assert.equal(await written, 0);
  });
}

test('the primary sends nothing to a replica with an unexpected key', async (t) => {
  const rig = await Rig.start(t);
  await rig.tellReplica();
  await rig.tellPrimary({ peer: rig.peer(keys.stranger.fingerprint) });
  const qemu = rig.qemu();
  const reason = `the peer's fingerprint is ${keys.replica.fingerprint}, expected ${keys.stranger.fingerprint}`;
  await waitFor('the reason', timeout_ms, async () => (await rig.primary.disk())['reason'] === reason);
  assert.deepEqual([qemu.greetings, rig.replica.events.length], [0, 0]);
});

test('the replica refuses a disk that it is not configured for', async (t) => {
  const rig = await Rig.start(t);
  const disk = 'aaaaaaaa-2222-3333-4444-555555555555';
  await rig.tellReplica({ disk });
  await rig.tellPrimary();
  rig.qemu();
  const reason = `unknown-disk: disk "${identity.disk}" is not replicated here`;
  assert.equal((await rig.primary.event('refused')).reason, reason);
});

/**
 * Opens a TLS connection to the secondary's gate with the identity `who`, without speaking the gate's
 * protocol.
 */
async function somebody(t: TestContext, rig: Rig, who: TlsIdentity | null): Promise<TLSSocket> {
  const options = who === null ? { rejectUnauthorized: false } : tlsOptions(who);
  const socket = connect({ host: '127.0.0.1', port: rig.port, ...options });
  t.after(() => socket.destroy());
  // A server that turns a client away may do so with a TLS alert.
  socket.on('error', () => undefined);
  await once(socket, 'secureConnect');
  return socket;
}

test('an unknown peer is disconnected without waiting for its preamble', async (t) => {
  const rig = await Rig.joined(t);
  for (const who of [keys.stranger, null]) {
    const socket = await somebody(t, rig, who);
    const begun_ms = performance.now();
    socket.resume();
    await once(socket, 'close');
    assert.ok(performance.now() - begun_ms < gate_limits.greeting_timeout_ms, 'no preamble was waited for');
  }
  assert.equal((await rig.replica.disk('replica'))['reason'], '');
});

test('a peer that is expected for one disk is refused for another', async (t) => {
  const rig = await Rig.joined(t);
  const disk = 'aaaaaaaa-2222-3333-4444-555555555555';
  await rig.tellReplica({ disk, peer_fingerprint: keys.stranger.fingerprint });
  const socket = await somebody(t, rig, keys.stranger);
  sendObject(socket, preambleOf(identity));
  assert.equal((await receiveObject(socket))['code'], 'unknown-disk');
  assert.equal(rig.storage.sessions, 0);
});

const frame = (value: object): Buffer => Buffer.from(joinFrames([encodeObject(value)]));
for (const [what, bytes] of [
  ['a preamble that is too long', Buffer.from([0, 0, 0x10, 1])],
  ['a preamble that is no object', frame([1])],
  ['a preamble that is no JSON', Buffer.from([0, 0, 0, 1, 0x7b])],
  ['requests before the answer', Buffer.concat([frame(preambleOf(identity)), block(0)])],
] as const) {
  test(`a peer that sends ${what} is disconnected without an answer`, async (t) => {
    const rig = await Rig.joined(t);
    const socket = await somebody(t, rig, keys.primary);
    let answered = 0;
    socket.on('data', (chunk: Buffer) => {
      answered += chunk.length;
    });
    socket.write(bytes);
    await once(socket, 'close');
    assert.deepEqual([answered, rig.storage.sessions], [0, 0]);
  });
}

test('a peer that sends nothing is disconnected', async (t) => {
  const rig = await Rig.joined(t);
  const socket = await somebody(t, rig, keys.primary);
  socket.resume();
  await once(socket, 'close');
});
