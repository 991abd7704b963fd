/** Transfers between real rclone and a real MinIO survive a network that fails for 30 s. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { backup_store_driver as driver } from '../../src/drivers/backup-store/store-driver.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { minio_program, whyNoS3 } from './support/s3-server.ts';

const mib = 1 << 20;
const outage_ms = 30_000;
const timeout_s = 120;
const task = { signal: new AbortController().signal, timeout_s, progress: () => undefined };
const keys = { access_key: 'skein', secret_key: randomBytes(16).toString('hex') };

async function listen(server: ReturnType<typeof createServer>) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function startMinio(t: TestContext, dir: string) {
  const probe = createServer();
  const port = await listen(probe);
  probe.close();
  mkdirSync(join(dir, 'data', 'backups'), { recursive: true });
  const env = {
    PATH: process.env.PATH,
    HOME: dir,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
    MINIO_ROOT_USER: keys.access_key,
    MINIO_ROOT_PASSWORD: keys.secret_key,
  };
  const argv = [minio_program!, 'server', '--quiet', '--address', `127.0.0.1:${port}`, join(dir, 'data')];
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...argv], { env, stdio: 'ignore' });
  t.after(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
    rmSync(dir, { recursive: true });
  });
  const health = `http://127.0.0.1:${port}/minio/health/cluster`;
  await waitFor('MinIO to start', 60_000, async () => (await fetch(health).catch(() => null))?.ok === true);
  return port;
}

/** A link to the server that fails once, when it has carried `after_bytes`. */
async function failingLink(t: TestContext, port: number, kind: 'closed' | 'silent', after_bytes: number) {
  const sockets = new Set<Socket>();
  let [carried, is_down, has_failed] = [0, false, false];
  const cut = (socket: Socket) => (kind === 'closed' ? socket.destroy() : socket.unpipe().pause());
  function count({ length }: Buffer) {
    carried += length;
    if (has_failed || carried < after_bytes) return;
    [is_down, has_failed] = [true, true];
    sockets.forEach(cut);
    setTimeout(() => (is_down = false), outage_ms).unref();
  }
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from.on('error', () => to.destroy()).on('data', count));
      from.pipe(to);
    }
    if (is_down) [near, far].forEach(cut);
  });
  const url = `http://127.0.0.1:${await listen(server)}/backups`;
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
    assert.ok(has_failed);
  });
  return {
    store: driver.s3({ ...keys, url, region: 'us-east-1' }, timeout_s, new AbortController().signal),
    folder: 'web',
  };
}

test('S3 transfers survive an outage', { skip: whyNoS3, timeout: 400_000, concurrency: true }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-s3-'));
  const port = await startMinio(t, dir);
  const settings = { ...keys, url: `http://127.0.0.1:${port}/backups`, region: 'us-east-1' };
  const direct = { store: driver.s3(settings, timeout_s), folder: 'web' };
  const disk = { access: { kind: 'file', path: join(dir, 'disk') }, size_bytes: 48 * mib } as const;
  writeFileSync(disk.access.path, randomBytes(disk.size_bytes));
  const stored = await driver.save(disk, direct, 'stored.qcow2', task);

  const cases = (['closed', 'silent'] as const).flatMap((kind) => [
    t.test(`an upload whose connections are ${kind}`, async (t) => {
      const layer = await driver.save(
        disk,
        await failingLink(t, port, kind, 20 * mib),
        `${kind}.qcow2`,
        task,
      );
      await driver.check(direct, [layer], disk.size_bytes, task);
    }),
    t.test(`a download whose connections are ${kind}`, async (t) => {
      await driver.check(await failingLink(t, port, kind, 20 * mib), [stored], disk.size_bytes, task);
    }),
    t.test(`a manifest whose connections are ${kind}`, async (t) => {
      await (await failingLink(t, port, kind, 1)).store.writeText('web', `${kind}.json`, kind);
      assert.deepEqual(await direct.store.readTexts('web', [`${kind}.json`]), [kind]);
    }),
  ]);
  const refused = t.test('a refusal is reported, and not waited out', async () => {
    // The timeout is a whole day, so the test would time out if these errors were retried.
    const store = driver.s3({ ...settings, secret_key: 'wrong' }, 86_400, new AbortController().signal);
    const endless = { ...task, timeout_s: 86_400 };
    await assert.rejects(store.files('web'), /SignatureDoesNotMatch/);
    await assert.rejects(store.writeText('web', 'a.json', ''), /SignatureDoesNotMatch|Forbidden/);
    await assert.rejects(driver.check({ store, folder: 'web' }, [stored], disk.size_bytes, endless), /403/);
    const missing = { ...stored, name: 'missing.qcow2' };
    const series = { store: driver.s3(settings, 86_400, new AbortController().signal), folder: 'web' };
    await assert.rejects(driver.check(series, [missing], disk.size_bytes, endless), /missing|not found/);
  });
  await Promise.all([...cases, refused]);
});
