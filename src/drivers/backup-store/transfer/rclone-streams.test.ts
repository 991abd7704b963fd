import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { test } from 'node:test';
import { partsFor } from './rclone-streams.ts';
import { openTunnel } from './upload-tunnel.ts';

const [mib, tib] = [2 ** 20, 2 ** 40];

test('an upload fits into 10,000 parts, and buffers at most 256 MiB or one part', () => {
  assert.deepEqual(partsFor(96 * mib), { part_mib: 8, in_flight: 3 });
  for (const size_bytes of [tib / 10, tib, 2 * tib, 4 * tib]) {
    const { part_mib, in_flight } = partsFor(size_bytes);
    assert.ok(size_bytes / (part_mib * mib) <= 10_000);
    assert.ok(in_flight === 1 || in_flight * part_mib <= 256);
  }
});

test('the tunnel reports what is sent, and turns a reset into an end', { timeout: 60_000 }, async (t) => {
  const alive = Promise.withResolvers<void>();
  const service = createServer((socket) => void alive.promise.then(() => socket.resetAndDestroy()));
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const tunnel = await openTunnel(
    `http://127.0.0.1:${(service.address() as AddressInfo).port}`,
    120,
    alive.resolve,
  );
  const client = connect(Number(new URL(tunnel.env['RCLONE_S3_ENDPOINT']!).port), '127.0.0.1');
  t.after(() => [service, tunnel].map((each) => each.close()));
  client.resume().write(Buffer.alloc(32 * mib));
  assert.deepEqual(await once(client, 'close'), [false]);
  assert.match(tunnel.problem()!, /ECONNRESET|EPIPE/);
});

test('answers and silence count as progress only while the service joins the parts', {
  timeout: 60_000,
}, async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let now_ms = 1;
  t.mock.method(performance, 'now', () => now_ms);
  const service = createServer((socket) => socket.pipe(socket));
  await once(service.listen(0, '127.0.0.1'), 'listening');
  let reports = 0;
  const tunnel = await openTunnel(
    `http://127.0.0.1:${(service.address() as AddressInfo).port}`,
    120,
    () => reports++,
  );
  const client = connect(Number(new URL(tunnel.env['RCLONE_S3_ENDPOINT']!).port), '127.0.0.1');
  t.after(() => [client.end(), service.close(), tunnel.close()]);
  async function whatCounts() {
    reports = 0;
    t.mock.timers.tick(1_000);
    const in_silence = reports;
    client.write(' ');
    await once(client, 'data');
    return { silence: in_silence > 0, answer: reports > in_silence };
  }
  assert.deepEqual(await whatCounts(), { silence: false, answer: false });
  tunnel.expectCompletion(600_000);
  assert.deepEqual(await whatCounts(), { silence: true, answer: true });
  now_ms += 600_000;
  assert.deepEqual(await whatCounts(), { silence: false, answer: true });
  now_ms += 7_200_000;
  assert.deepEqual(await whatCounts(), { silence: false, answer: false });
});
