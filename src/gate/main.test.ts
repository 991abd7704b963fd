/** Tests the arguments of the disk gate's process, and how it exits. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../drivers/process/run-command.ts';
import { testCertificate } from './testing/certificate.ts';
import { Controller } from './testing/controller.ts';
import { tlsIdentity } from './tls-identity.ts';

const main = fileURLToPath(new URL('./main.ts', import.meta.url));
const timeout_ms = 20_000;

async function setUp(t: TestContext): Promise<{ path(name: string): string; good: readonly string[] }> {
  const dir = await mkdtemp(join(tmpdir(), 'gate-main-'));
  t.after(() => rm(dir, { recursive: true }));
  const path = (name: string) => join(dir, name);
  for (const [name, type] of [
    ['good', 'ed25519'],
    ['other', 'ec'],
    ['rsa', 'rsa'],
  ] as const) {
    const { cert, key } = testCertificate(type);
    await writeFile(path(`${name}.cert`), cert);
    await writeFile(path(`${name}.key`), key);
  }
  const good = ['--control', path('control'), '--cert', path('good.cert'), '--key', path('good.key')];
  return { path, good };
}

test('the gate exits with a message that names an invalid argument', async (t) => {
  const { path, good } = await setUp(t);
  const pair = (cert: string, key: string) => [...good.slice(0, 2), '--cert', path(cert), '--key', path(key)];
  for (const [argv, message] of [
    [[], /expected --control, --cert and --key/],
    [[...good, '--dance'], /Unknown option '--dance'/],
    [[...good, '--listen', 'localhost:5'], /--listen "localhost:5": expected ADDRESS:PORT/],
    [[...good, '--listen', '127.0.0.1:65536'], /--listen "127.0.0.1:65536": expected ADDRESS:PORT/],
    [[...good, '--fd', '2=/tmp/x'], /--fd "2=\/tmp\/x": expected N=PATH, N from 3/],
    [[...good, '--fd', '3=x'], /--fd "3=x": expected N=PATH/],
    [pair('good.cert', 'other.key'), /the private key does not match the certificate/],
    [pair('rsa.cert', 'rsa.key'), /the key's type is rsa, expected ed25519 or ec/],
    [pair('good.key', 'good.cert'), /expected a certificate and its private key as PEM/],
    [pair('good.cert', 'none.key'), /ENOENT.*none\.key/],
  ] as const) {
    const { code, stderr } = await runCommand([process.execPath, main, ...argv], {
      timeout_ms,
      allow_failure: true,
    });
    assert.deepEqual([code, message.test(stderr)], [2, true], stderr);
  }
  await assert.rejects(stat(path('control')), /ENOENT/);
  const { stdout } = await runCommand([process.execPath, main, '--help'], { timeout_ms });
  assert.match(stdout, /^usage: gate --control PATH/);
});

test('a gate refuses a control socket in use, replaces a stale one, and exits on SIGTERM', async (t) => {
  const { path, good } = await setUp(t);
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    const child = spawn(process.execPath, [main, ...good, '--listen', '127.0.0.1:0'], { stdio: 'ignore' });
    t.after(() => child.kill('SIGKILL'));
    const ended = new Promise((resolve) => child.once('exit', (code) => resolve(code)));
    const controller = await Controller.connect(path('control'));
    const status = await controller.ask('status');
    const [cert, key] = await Promise.all(['cert', 'key'].map((of) => readFile(path(`good.${of}`), 'utf8')));
    assert.equal(status['fingerprint'], tlsIdentity(cert as string, key as string, 'test').fingerprint);
    assert.equal((await stat(path('control'))).mode & 0o777, 0o600);
    const second = await runCommand([process.execPath, main, ...good], { timeout_ms, allow_failure: true });
    assert.deepEqual([second.code, /is served by another process/.test(second.stderr)], [1, true]);
    await controller.ask('status');
    child.kill(signal);
    assert.equal(await ended, signal === 'SIGTERM' ? 0 : null);
    controller.close();
  }
  await assert.rejects(stat(path('control')), /ENOENT/);
});
