import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapOfExtents } from '../storage/copy/data-map.ts';
import { needsPrograms } from '../testing/needs.ts';
import { beginSending } from './sending.ts';
import { diskSink } from './stream.ts';
import { createTransferDriver } from './transfer-driver.ts';
import { makeKey } from './transfer-keys.ts';
import type { TransferDisk, TransferOptions } from './types.ts';

const without_openssl = await needsPrograms('openssl');

const mib = 1 << 20;
const host = '127.0.0.1';

/** Returns a disk in memory. `seen.syncs` counts how often it was synced. */
function memoryDisk(index: number, size: number, content: Buffer = Buffer.alloc(size * mib)) {
  const seen = { syncs: 0, written_bytes: 0, fails: false };
  const disk: TransferDisk = {
    disk: { uuid: `d${index}`, instance_name: 'web', index, size, mode: 'rw', logical_id: [] },
    storage: {
      read: async (_disk, offset, length) => content.subarray(offset, offset + length),
      async write(_disk, offset, bytes) {
        if (seen.fails) throw new Error('no space left');
        content.set(bytes, offset);
        seen.written_bytes += bytes.length;
      },
      async sync() {
        seen.syncs += 1;
      },
    },
  };
  return { ...disk, content, seen };
}

/** Data with a hole in it. */
function someData(size: number): Buffer {
  const data = Buffer.alloc(size * mib, 'data of a disk ');
  return data.fill(0, mib, 2 * mib);
}

async function start(t: TestContext) {
  const dir = await mkdtemp(join(tmpdir(), 'transfer-'));
  t.after(() => rm(dir, { recursive: true }));
  const driver = createTransferDriver(join(dir, 'keys'));
  t.after(() => driver.close('web'));
  return driver;
}

const options = (compress = false): TransferOptions => ({
  compress,
  signal: new AbortController().signal,
  progress: () => undefined,
});

for (const compress of [false, true])
  test(`disks arrive unchanged, and their holes are not written (compressed: ${compress})`, {
    skip: without_openssl,
  }, async (t) => {
    const driver = await start(t);
    const from = [memoryDisk(0, 5, someData(5)), memoryDisk(1, 3, someData(3))];
    const to = [memoryDisk(0, 5), memoryDisk(1, 3)];
    const key = await driver.addKey();
    const { cert, ports } = await driver.listen('web', {
      host,
      disks: 2,
      peer_cert: key.cert,
      timeout_ms: 30_000,
    });
    const told: number[] = [];
    const received = driver.receive('web', to, {
      ...options(compress),
      progress: (bytes) => told.push(bytes),
    });
    const sent = from.map((disk, at) => ({ ...disk, to: { host, ...ports[at]! } }));
    await Promise.all([received, driver.send(key.name, cert, sent, options(compress))]);
    for (const [at, disk] of to.entries()) {
      assert.ok(disk.content.equals(from[at]!.content));
      assert.equal(disk.seen.written_bytes, disk.content.length - mib);
      assert.ok(disk.seen.syncs > 0);
    }
    assert.equal(told.at(-1), 8 * mib);
    await assert.rejects(driver.receive('web', to, options()), /not waiting for a transfer/);
  });

test('between two Skein clusters, the holes of a disk are neither read nor sent', {
  skip: without_openssl,
}, async (t) => {
  const driver = await start(t);
  const size = 1 << 20;
  const data = [0, 5, 700_000].map((at) => ({ offset: at * mib, length: 2 * mib }));
  const [read, written, paced] = [[], [], []];
  const { disk } = memoryDisk(0, size, Buffer.alloc(0));
  const storage = {
    mapData: (_disk, offset, end) => mapOfExtents(() => data)(offset, end),
    // The second MiB of each extent is allocated, but holds only zeros.
    async read(_disk, offset, length) {
      read.push(offset / mib);
      return Buffer.alloc(length, data.findIndex((each) => each.offset === offset) + 1);
    },
    write: async (_disk, offset, bytes) => void written.push([offset / mib, bytes.length, bytes.at(-1)]),
    sync: async () => undefined,
  };
  const key = await driver.addKey();
  const { cert, ports } = await driver.listen('web', {
    host,
    disks: 1,
    peer_cert: key.cert,
    timeout_ms: 30_000,
  });
  const pace = async (bytes) => void paced.push(bytes / mib);
  const [sizes] = await Promise.all([
    driver.receive('web', [{ disk, storage }], { ...options(), pace: assert.fail }),
    driver.send(key.name, cert, [{ disk, storage, to: { host, ...ports[0] } }], { ...options(), pace }),
  ]);
  assert.deepEqual(read, [0, 1, 5, 6, 700_000, 700_001, size - 1]);
  assert.deepEqual(written, [
    [0, mib, 1],
    [5, mib, 2],
    [700_000, mib, 3],
  ]);
  assert.deepEqual([sizes, paced], [[size], [1, 1, 1]]);
});

test('a sparse stream that goes backwards or ends inside a record is refused', async () => {
  const record = (at, length = mib) => {
    const bytes = Buffer.alloc(8 + length, 1);
    bytes.writeBigUInt64BE(BigInt(at * mib));
    return bytes;
  };
  for (const records of [
    [record(1), record(0), record(2)],
    [record(0), record(2, mib - 1)],
  ]) {
    const wire = { magic: 'm', is_sparse: true, moved: async () => undefined };
    const sink = diskSink(memoryDisk(0, 3), wire, false, () => assert.fail('it was accepted'));
    await assert.rejects(
      pipeline(Readable.from([Buffer.from('M=m'), ...records]), sink),
      /incomplete or out of order/,
    );
  }
});

const failures: readonly {
  readonly what: string;
  readonly size?: number;
  readonly magic?: string;
  readonly breaks?: boolean;
  readonly receiver: RegExp;
}[] = [
  { what: 'too little data', size: 2, receiver: /received 2097152 bytes for disk 0: expected 3145728/ },
  { what: 'too much data', size: 4, receiver: /too much data for disk 0: expected 3 MiB/ },
  {
    what: 'the data of another disk',
    magic: 'other',
    receiver: /does not begin with the agreed magic string/,
  },
  { what: 'a full target disk', breaks: true, receiver: /no space left/ },
];
for (const { what, size = 3, magic, breaks = false, receiver } of failures)
  test(`both ends of a transfer fail on ${what}`, { skip: without_openssl }, async (t) => {
    const driver = await start(t);
    const to = memoryDisk(0, 3);
    to.seen.fails = breaks;
    const key = await driver.addKey();
    const { cert, ports } = await driver.listen('web', {
      host,
      disks: 1,
      peer_cert: key.cert,
      timeout_ms: 30_000,
    });
    const target = { host, ...ports[0]!, ...(magic === undefined ? {} : { magic }) };
    const received = driver.receive('web', [to], options());
    const sent = driver.send(
      key.name,
      cert,
      [{ ...memoryDisk(0, size, someData(size)), to: target }],
      options(),
    );
    await Promise.all([assert.rejects(received, receiver), assert.rejects(sent)]);
  });

/** Creates an RSA key and a certificate in the way that Ganeti does. */
async function ganetiKey(dir: string): Promise<{ readonly name: string; readonly cert: string }> {
  const argv = ['req', '-x509', '-config', '/dev/null', '-newkey', 'rsa:2048', '-nodes', '-days', '1'];
  const pem = execFileSync('openssl', [...argv, '-subj', '/CN=node1', '-keyout', '-', '-out', '-'], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const name = `x509-${Math.floor(Date.now() / 1000)}-0123456789abcdef`;
  await writeFile(join(dir, name), pem);
  return { name, cert: /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n/.exec(pem)![0] };
}

test('a Ganeti volume that exceeds its declared size is received in full, up to a limit', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'transfer-'));
  t.after(() => rm(dir, { recursive: true }));
  const driver = createTransferDriver(dir);
  const key = await ganetiKey(dir);
  const content = Buffer.alloc(20 * mib, 'x');
  const transfer = async (size: number, from: Buffer) => {
    const to = memoryDisk(0, size, Buffer.alloc(from.length));
    const { cert, ports } = await driver.listen('web', {
      host,
      disks: 1,
      peer_cert: key.cert,
      timeout_ms: 30_000,
    });
    const sent = [{ ...memoryDisk(0, from.length / mib, from), to: { host, ...ports[0]! } }];
    const [received] = await Promise.allSettled([
      driver.receive('web', [to], options()),
      driver.send(key.name, cert, sent, options()),
    ]);
    return { received, to };
  };
  const { received, to } = await transfer(17, content);
  assert.deepEqual(received, { status: 'fulfilled', value: [20] });
  assert.ok(to.content.equals(content));
  // The disk is synced once shortly before its declared end, and once at the end of the stream.
  assert.equal(to.seen.syncs, 2);
  const { received: too_much } = await transfer(1, Buffer.alloc(130 * mib));
  assert.match(
    String((too_much as PromiseRejectedResult).reason),
    /too much data for disk 0: expected 1 MiB/,
  );
});

test('the sender and the receiver each accept only the agreed certificate', {
  skip: without_openssl,
}, async (t) => {
  const driver = await start(t);
  const [key, other] = [await driver.addKey(), await driver.addKey()];
  const { cert, ports } = await driver.listen('web', {
    host,
    disks: 1,
    peer_cert: key.cert,
    timeout_ms: 30_000,
  });
  const from = { ...memoryDisk(0, 1, Buffer.alloc(mib, 'x')), to: { host, ...ports[0]! } };
  await assert.rejects(driver.send(other.name, cert, [from], options()), /cannot send disk 0 to/);
  await assert.rejects(
    driver.send(key.name, other.cert, [from], options()),
    /cannot connect to .* for the transfer/,
  );
  await assert.rejects(
    driver.send('x509-1-0000000000000000', cert, [from], options()),
    /this host has no transfer key/,
  );
  // The rejected connections have not used up the port, so the real sender still succeeds.
  const to = memoryDisk(0, 1);
  await Promise.all([driver.receive('web', [to], options()), driver.send(key.name, cert, [from], options())]);
  assert.ok(to.content.equals(from.content));
  await driver.removeKey(key.name);
  await assert.rejects(driver.needKey(key.name), /this host has no transfer key/);
});

test('the ports are closed after a timeout, a failed disk and a cancellation', {
  skip: without_openssl,
}, async (t) => {
  const driver = await start(t);
  const key = await driver.addKey();
  const listen = (disks: number, timeout_ms: number) =>
    driver.listen('web', { host, disks, peer_cert: key.cert, timeout_ms });
  const refused = async (port: number, cert: string) => {
    const from = { ...memoryDisk(0, 1), to: { host, port, magic: 'magic' } };
    await assert.rejects(driver.send(key.name, cert, [from], options()), /ECONNREFUSED/);
  };
  const late = await listen(1, 50);
  await assert.rejects(
    driver.receive('web', [memoryDisk(0, 1)], options()),
    /did not connect with a valid certificate/,
  );
  await refused(late.ports[0]!.port, late.cert);

  const half = await listen(2, 30_000);
  const received = driver.receive('web', [memoryDisk(0, 1), memoryDisk(1, 1)], options());
  const wrong = { ...memoryDisk(0, 1), to: { host, port: half.ports[0]!.port, magic: 'other' } };
  await Promise.all([
    assert.rejects(received, /begin/),
    assert.rejects(driver.send(key.name, half.cert, [wrong], options())),
  ]);
  await refused(half.ports[1]!.port, half.cert);

  const ended = await listen(1, 30_000);
  const cancel = new AbortController();
  const waiting = driver.receive('web', [memoryDisk(0, 1)], { ...options(), signal: cancel.signal });
  cancel.abort();
  await assert.rejects(waiting, /was canceled/);
  await refused(ended.ports[0]!.port, ended.cert);
});

/** Runs a transfer of two disks up to the point where the source holds its last piece back. */
async function heldTransfer(t: TestContext, compress = false, size = 3) {
  const [source, driver] = [await start(t), await start(t)];
  const key = await source.addKey();
  const { cert, ports } = await driver.listen('web', {
    host,
    disks: 2,
    peer_cert: key.cert,
    timeout_ms: 30_000,
  });
  const fate = { is_given_up: false };
  const to = [memoryDisk(0, 3), memoryDisk(1, size)];
  const hold = { isGivenUp: () => fate.is_given_up };
  const received = driver.receive('web', to, { ...options(compress), hold });
  received.catch(() => undefined);
  const sent = ports.map((port, at) => ({ ...memoryDisk(at, 3, someData(3)), to: { host, ...port } }));
  await source.sendUntilEnd('web', key.name, cert, sent, options(compress));
  return { source, driver, received, fate, finish: () => source.sendEnd('web', options().signal) };
}

const isPending = async (promise: Promise<unknown>): Promise<boolean> =>
  (await Promise.race([promise, sleep(200, 'pending')])) === 'pending';

for (const compress of [false, true])
  test(`the last data waits for finish, and the receipt for confirm (compressed: ${compress})`, {
    skip: without_openssl,
  }, async (t) => {
    const { driver, received, finish } = await heldTransfer(t, compress);
    assert.ok(await isPending(received));
    const delivery = finish();
    assert.deepEqual(await received, [3, 3]);
    assert.ok(await isPending(delivery));
    assert.equal(await driver.confirm('web'), true);
    assert.deepEqual(await delivery, { kind: 'committed' });
  });

test('the source learns of a rollback, and a lost connection leaves it without an answer', {
  skip: without_openssl,
}, async (t) => {
  for (const is_given_up of [true, false]) {
    const { driver, received, fate, finish } = await heldTransfer(t);
    const delivery = finish();
    await received;
    if (is_given_up) fate.is_given_up = true;
    else driver.close('web');
    assert.equal((await delivery).kind, is_given_up ? 'failed' : 'unanswered');
    assert.equal(await driver.confirm('web'), false);
  }
});

test('a failure after the last byte is a refusal, and a canceled source never completes the copy', {
  skip: without_openssl,
}, async (t) => {
  const too_short = await heldTransfer(t, false, 4);
  assert.equal((await too_short.finish()).kind, 'failed');
  const { source, received } = await heldTransfer(t);
  source.close('web');
  await assert.rejects(received);
});

test('a source of an earlier release gets the old receipt, which does not promise a commit', {
  skip: without_openssl,
}, async (t) => {
  const driver = await start(t);
  const listen = (peer_cert: string) =>
    driver.listen('web', { host, disks: 1, peer_cert, timeout_ms: 30_000 });
  const old_key = await makeKey();
  const { cert, ports } = await listen(old_key.cert);
  const disks = [{ ...memoryDisk(0, 1), to: { host, ...ports[0]! } }];
  const delivery = beginSending(old_key, cert, disks, options()).finish();
  await driver.receive('web', [memoryDisk(0, 1)], { ...options(), hold: { isGivenUp: () => false } });
  assert.ok(await isPending(delivery));
  await driver.confirm('web');
  assert.deepEqual(await delivery, { kind: 'received' });
});
