/** Tests a pair of disk gates as seen by the guest, by their controllers and by the secondary replica. */
import assert from 'node:assert/strict';
import { createConnection } from 'node:net';
import test from 'node:test';
import { waitFor } from '../drivers/testing/wait-for.ts';
import { fast_path_problem } from './fast-path.ts';
import { Controller, type Fields } from './testing/controller.ts';
import { FakeExport } from './testing/fake-export.ts';
import { block, identity, isPending, keys, Rig, size_bytes, timeout_ms } from './testing/rig.ts';

test('writes and reads reach the replica, and both gates report them in their status', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  assert.equal(await qemu.write(8192, block(0xab)), 0);
  assert.deepEqual(await qemu.read(8192, 4096), block(0xab));
  assert.deepEqual(rig.storage.content.subarray(8192, 12288), block(0xab));
  for (const gate of [rig.primary, rig.replica]) await gate.event('connected');
  const { waiting_ms, bytes_sent, ...status } = await rig.primary.disk();
  assert.equal(waiting_ms, null);
  assert.equal(bytes_sent, 28 + 4096 + 28);
  assert.deepEqual(status, {
    role: 'primary',
    instance: identity.instance,
    disk: identity.disk,
    epoch: 4,
    replica: 'n2',
    mode: 'relay',
    released_epoch: 0,
    withdrawn_epoch: 0,
    qemu_connected: true,
    peer_connected: true,
    negotiated: true,
    in_flight: 0,
    stalled: false,
    flush_socket: fast_path_problem === null ? rig.path('disk.f') : null,
    fast_path: false,
    unsynced: 0,
    compares: false,
    bytes_matched: 0,
    file: null,
    answered_with_error: 0,
    reason: '',
  });
  const seen = await rig.replica.disk('replica');
  assert.deepEqual([seen['peer_connected'], seen['bytes_received']], [true, 28 + 4096 + 28]);
});

test('large writes reach a slow replica intact, and the gates buffer only a part of them', async (t) => {
  const rig = await Rig.joined(t);
  rig.storage.deaf = true;
  const qemu = rig.qemu();
  const data = Buffer.from(Array.from({ length: size_bytes }, (_, at) => (at * 31) >> 3));
  const written = Promise.all(Array.from({ length: 24 }, () => qemu.write(0, data)));
  let before = -1;
  await waitFor('no more to be taken', timeout_ms, async () => {
    const sent = (await rig.primary.disk())['bytes_sent'] as number;
    const still = sent > 0 && sent === before;
    before = sent;
    return still;
  });
  assert.ok(before < 16 << 20, `${before} bytes were taken of ${24 << 20}`);
  for (const socket of rig.storage.sockets) socket.resume();
  assert.deepEqual(
    await written,
    Array.from({ length: 24 }, () => 0),
  );
  assert.ok(rig.storage.content.equals(data));
});

test('an error of the replica never reaches the guest, whose write waits until it recovers', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  assert.equal(await qemu.write(0, block(1)), 0);
  rig.storage.behaviour = 28;
  const written = qemu.write(0, block(2));
  const dropped = await rig.primary.event('dropped');
  assert.deepEqual([dropped.reason, dropped.in_flight], ['replica: the export answered error 28', 1]);
  // On a busy machine the first write may also have been reported as a stall, so wait for one with this
  // reason.
  await waitFor('a stall for that reason', timeout_ms, () =>
    rig.primary.events.some(({ type, reason }) => type === 'stalled' && /answered error 28/.test(reason)),
  );
  // The reconnections back off: the pauses between sessions are at least 75, 150 and 300 ms.
  const begun_ms = performance.now();
  const begun = rig.storage.sessions;
  await waitFor('several attempts', timeout_ms, () => rig.storage.sessions >= begun + 3);
  assert.ok(performance.now() - begun_ms > 400, `${performance.now() - begun_ms} ms`);
  assert.ok(await isPending(rig, written));
  rig.storage.behaviour = 'answer';
  assert.equal(await written, 0);
  await rig.primary.event('goes-on');
  assert.equal((await rig.primary.disk())['stalled'], false);
});

test('the gate reports a stalled replica after the timeout, and keeps the write waiting', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  const { written } = await rig.heldWrite(qemu);
  assert.equal((await rig.primary.event('stalled')).in_flight, 1);
  const { stalled, in_flight, waiting_ms } = await rig.primary.disk();
  assert.deepEqual([stalled, in_flight], [true, 1]);
  assert.ok((waiting_ms as number) >= 200, String(waiting_ms));
  assert.deepEqual([rig.storage.sessions, qemu.connections], [1, 1]);
  rig.storage.held[0]?.answer();
  assert.equal(await written, 0);
  await rig.primary.event('goes-on');
});

test('hold mode keeps QEMU in its handshake, and relay mode continues on the same connection', async (t) => {
  const rig = await Rig.joined(t);
  await rig.mode('hold', 4);
  const qemu = rig.qemu();
  const written = qemu.write(0, block(4));
  await rig.primary.event('stalled');
  assert.deepEqual([qemu.greetings, qemu.connections, rig.storage.sessions], [0, 1, 0]);
  await rig.mode('relay', 4);
  assert.equal(await written, 0);
  assert.equal(qemu.connections, 1);
  await rig.mode('hold', 4);
  assert.equal((await rig.primary.event('dropped')).reason, 'mode hold');
  const second = qemu.write(0, block(5));
  await rig.primary.event('stalled');
  assert.ok(await isPending(rig, second));
  await rig.mode('relay', 4);
  assert.equal(await second, 0);
});

test('release mode answers EIO at once, and a withdrawn epoch cannot be released again', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  const { written: stalled } = await rig.heldWrite(qemu);
  await rig.primary.event('stalled');
  await rig.mode('release', 5);
  assert.equal(await stalled, 5);
  await rig.primary.event('goes-on');
  assert.equal(await qemu.write(4096, block(8)), 5);
  assert.deepEqual(
    [(await rig.primary.disk())['released_epoch'], (await rig.primary.disk())['answered_with_error']],
    [5, 2],
  );
  await assert.rejects(rig.mode('relay', 4), /mode relay: epoch is 4, expected at least 5/);
  await assert.rejects(rig.tellPrimary({ withdrawn_epoch: 5 }), /withdrawn_epoch is 5, expected less than 5/);
  assert.equal((await rig.primary.disk())['mode'], 'release');

  rig.storage.behaviour = 'answer';
  rig.storage.held[0]?.answer();
  const withdrawn = await rig.mode('relay', 5);
  assert.deepEqual([withdrawn['mode'], withdrawn['withdrawn_epoch']], ['relay', 5]);
  assert.equal(await qemu.write(0, block(9)), 0);
  for (const epoch of [4, 5])
    await assert.rejects(
      rig.mode('release', epoch),
      /epoch is \d, expected more than 5, which was withdrawn/,
    );
  assert.equal(await qemu.write(0, block(10)), 0);
  await rig.mode('release', 6);
  assert.equal(await qemu.write(0, block(11)), 5);
});

test('once a withdrawal is confirmed, no request is answered with EIO, even under load', async (t) => {
  const rig = await Rig.joined(t);
  await rig.mode('release', 5);
  const qemu = rig.qemu();
  for (let epoch = 5; epoch < 15; epoch += 1) {
    await rig.mode('release', epoch);
    assert.equal(await qemu.write(0, block(1)), 5);
    const many = Promise.all(Array.from({ length: 200 }, () => qemu.write(0, block(1))));
    const { answered_with_error } = await rig.mode('hold', epoch);
    assert.ok(await isPending(rig, qemu.write(0, block(2))));
    assert.equal((await rig.primary.disk())['answered_with_error'], answered_with_error);
    await rig.mode('release', epoch + 1);
    await many;
  }
});

test('the gate refuses to release a withdrawn epoch, and refuses an older epoch of the disk', async (t) => {
  const rig = await Rig.start(t);
  await rig.tellPrimary({ withdrawn_epoch: 7, epoch: 7 });
  await assert.rejects(rig.mode('release', 7), /mode release: epoch is 7, expected more than 7/);
  await assert.rejects(rig.tellPrimary({ epoch: 6 }), /epoch is 6, expected at least 7/);
  await rig.tellPrimary({ epoch: 7, withdrawn_epoch: 2 });
  assert.equal((await rig.primary.disk())['withdrawn_epoch'], 7, 'it is never lowered');
});

test('fencing a replica waits for the pending writes of its export, and refuses later ones', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  const { written } = await rig.heldWrite(qemu);
  const closed = rig.fence(4);
  await rig.replica.event('dropped');
  assert.ok(await isPending(rig, closed), 'the export may still write it');
  assert.equal(rig.storage.sockets.size, 1);
  rig.storage.held[0]?.answer();
  assert.equal((await closed)['closed_epoch'], 4);
  assert.equal(
    (await rig.primary.event('refused')).reason,
    'door-closed: the replica is fenced up to epoch 4',
  );
  assert.ok(await isPending(rig, written));
  await waitFor('the export is left', timeout_ms, () => rig.storage.sockets.size === 0);
  await assert.rejects(rig.tellReplica(), /epoch is 4, expected more than 4, which is fenced/);

  rig.storage.behaviour = 'answer';
  await rig.tellReplica({ epoch: 5 });
  await rig.tellPrimary({ epoch: 5 });
  assert.equal(await written, 0);
  assert.equal((await rig.fence(4))['closed_epoch'], 4);
  assert.equal(await qemu.write(0, block(1)), 0, 'the door of another epoch');
  await assert.rejects(rig.replica.ask('remove', { role: 'replica', disk: identity.disk }), /is not fenced/);
  await rig.fence(5);
  await rig.replica.ask('remove', { role: 'replica', disk: identity.disk });
});

test('an export that disconnects with unanswered requests is not used until it is replaced', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  const { written } = await rig.heldWrite(qemu);
  for (const socket of rig.storage.sockets) socket.destroy();
  assert.match(
    (await rig.primary.event('refused')).reason,
    /^export: the export closed the connection with requests/,
  );
  assert.equal((await rig.replica.disk('replica'))['unsettled'], true);
  await assert.rejects(rig.fence(3), /kill its process, then repeat with export_gone/);
  const other = await FakeExport.start(rig.path('other'), size_bytes);
  t.after(() => other.close());
  await rig.tellReplica({ export: { socket: rig.path('other'), name: 'e' } });
  assert.equal(await written, 0);
  assert.deepEqual(other.content.subarray(0, 4096), block(7));

  other.behaviour = 'hold';
  void qemu.write(0, block(1));
  await waitFor('the write at the export', timeout_ms, () => other.held.length > 0);
  for (const socket of other.sockets) socket.destroy();
  await waitFor('unsettled', timeout_ms, async () => (await rig.replica.disk('replica'))['unsettled']);
  await assert.rejects(rig.fence(4), /kill its process, then repeat with export_gone/);
  assert.equal((await rig.fence(4, true))['unsettled'], false);
});

test('a primary that reconnects waits for the pending writes of its previous connection', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  const { written } = await rig.heldWrite(qemu);
  await rig.mode('hold', 4);
  await rig.mode('relay', 4);
  rig.storage.behaviour = 'answer';
  await rig.primary.event('stalled');
  assert.ok(await isPending(rig, written));
  assert.equal(rig.storage.sessions, 1);
  rig.storage.held[0]?.answer();
  assert.equal(await written, 0);
  assert.equal(rig.storage.sessions, 2);
});

test('an invalid request from QEMU closes the connection, without an error reply', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  assert.equal(await qemu.write(0, block(1)), 0);
  qemu.raw(Buffer.alloc(28, 1));
  assert.match((await rig.primary.event('dropped')).reason, /^QEMU: request magic is 0x1010101/);
  assert.equal(await qemu.write(0, block(2)), 0);
  assert.equal(qemu.connections, 2);
});

test('a second connection waits for the first, and one that sends too early is dropped', async (t) => {
  const rig = await Rig.joined(t);
  const first = rig.qemu();
  assert.equal(await first.write(0, block(1)), 0);
  const second = rig.qemu();
  const written = second.write(0, block(2));
  await waitFor('the second connection', timeout_ms, () => second.connections === 1);
  assert.ok(await isPending(rig, written));
  first.close();
  assert.equal(await written, 0);
  second.close();
  await rig.mode('hold', 4);
  const early = createConnection(rig.path('disk'), () => early.write('hello'));
  await new Promise((resolve) => early.on('close', resolve).on('error', () => undefined));
  assert.equal((await rig.primary.disk())['reason'], 'QEMU: bytes before the greeting');
});

test('an invalid command changes nothing, and the error names field, value and expectation', async (t) => {
  const rig = await Rig.joined(t);
  const before = JSON.stringify((await rig.primary.ask('status'))['disks']);
  for (const [type, fields, message] of [
    ['dance', {}, /type is "dance", expected one of status, primary, replica, mode, close-door, remove/],
    ['status', { more: 1 }, /status: more is 1, expected no such field/],
    [
      'mode',
      { disk: identity.disk, mode: 'open', epoch: 4 },
      /mode is "open", expected "relay" or "hold" or/,
    ],
    ['mode', { disk: identity.disk, mode: 'hold' }, /mode: epoch is missing, expected a whole number from 1/],
    ['mode', { disk: 'a', mode: 'hold', epoch: 4 }, /mode: disk is "a", expected a uuid/],
    [
      'mode',
      { disk: identity.instance, mode: 'hold', epoch: 4 },
      /disk is 6f1.*, expected a disk that is configured/,
    ],
    ['replica', {}, /replica: cluster is missing/],
    ['close-door', { disk: identity.disk, epoch: 1, export_gone: 'no' }, /"no", expected true or false/],
  ] as const)
    await assert.rejects(rig.primary.ask(type, fields), message);
  const at = (field: string, value: unknown): Fields => ({ [field]: value });
  for (const [fields, message] of [
    [at('peer', []), /primary: peer is \[\], expected an object/],
    [at('peer', { ...rig.peer('ab'), port: 5 }), /peer.fingerprint is "ab", expected 64 hexadecimal digits/],
    [at('peer', { ...rig.peer(keys.replica.fingerprint), host: '' }), /peer.host is "", expected a string/],
    [at('size_bytes', 0.5), /size_bytes is 0.5, expected a whole number from 1 to/],
    [at('socket', 'relative'), /socket is "relative", expected an absolute path of at most 107 bytes/],
    [at('socket', '/tmp/elsewhere'), /socket is \/tmp\/elsewhere, expected .*disk as before/],
    [at('patience_ms', 3_600_001), /patience_ms is 3600001, expected a whole number from 1 to 3600000/],
  ] as const)
    await assert.rejects(rig.tellPrimary(fields), message);
  const other = '77777777-2222-3333-4444-555555555555';
  await assert.rejects(
    rig.tellPrimary({ disk: other }),
    /expected a path that nothing else of this gate uses/,
  );
  rig.primary.send('{"type":"status"}\n');
  assert.match((await rig.primary.reply(null)).error, /id is missing, expected a whole number/);
  assert.equal(JSON.stringify((await rig.primary.ask('status'))['disks']), before);

  const rude = await Controller.connect(rig.path('primary.control'));
  rude.send('no json\n');
  assert.match((await rude.reply(null)).error, /invalid command/);
  await waitFor('hung up on', timeout_ms, () => rude.closed);
  await rig.primary.ask('status');
});

test('removing a disk from the gate stalls its guest until the disk is configured again', async (t) => {
  const rig = await Rig.joined(t);
  const qemu = rig.qemu();
  assert.equal(await qemu.write(0, block(1)), 0);
  await rig.primary.ask('remove', { role: 'primary', disk: identity.disk });
  const written = qemu.write(0, block(2));
  assert.ok(await isPending(rig, written));
  await rig.tellPrimary();
  assert.equal(await written, 0);
});
