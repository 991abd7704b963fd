/**
 * Tests the stored fencing promises of mirrored disks: they survive a restart and are never lowered, and an
 * unreadable file is an error.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { openPromises } from './promises.ts';

function directory(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'promises-'));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

test('fencing promises survive a restart, and are never lowered', async (t) => {
  const dir = directory(t);
  const first = openPromises(join(dir, 'not there yet'));
  assert.deepEqual(await first.of('d'), { withdrawn_epoch: 0, closed_epoch: 0 });
  await Promise.all([
    first.raise('d', { withdrawn_epoch: 4 }),
    first.raise('d', { closed_epoch: 2 }),
    first.raise('e', { closed_epoch: 9 }),
    first.raise('d', { withdrawn_epoch: 3 }),
  ]);
  const next = openPromises(join(dir, 'not there yet'));
  assert.deepEqual(await next.of('d'), { withdrawn_epoch: 4, closed_epoch: 2 });
  await next.forget('d');
  const last = openPromises(join(dir, 'not there yet'));
  assert.deepEqual(await last.of('d'), { withdrawn_epoch: 0, closed_epoch: 0 });
  assert.deepEqual(await last.of('e'), { withdrawn_epoch: 0, closed_epoch: 9 });
});

test('a corrupt file of promises is an error', async (t) => {
  const dir = directory(t);
  for (const text of [
    '',
    '{"version":1',
    '{"version":2,"disks":{}}',
    '{"version":1,"disks":{"d":{"closed_epoch":1}}}',
  ]) {
    writeFileSync(join(dir, 'promises.json'), text);
    await assert.rejects(openPromises(dir).of('d'), /promises\.json is (corrupt|not JSON)/, text);
  }
});

test('promises outlast a deleted replica until its disk is gone', async (t) => {
  const dir = directory(t);
  const first = openPromises(dir);
  const promised = { withdrawn_epoch: 4, closed_epoch: 2 };
  for (const disk of ['deleted', 'present']) await first.raise(disk, promised);
  await first.forget('deleted', () => 5);
  const next = openPromises(dir);
  assert.deepEqual(await next.of('deleted'), promised);
  await next.forget('another', () => undefined);
  assert.deepEqual(await next.of('deleted'), { withdrawn_epoch: 0, closed_epoch: 0 });
  assert.deepEqual(await next.of('present'), promised);
});

test('the promises of deleted replicas are dropped when the file is full', async (t) => {
  const dir = directory(t);
  const entries = Array.from({ length: 10_000 }, (_, n) => [
    `d${n}`,
    { withdrawn_epoch: 0, closed_epoch: 1 },
  ]);
  writeFileSync(
    join(dir, 'promises.json'),
    JSON.stringify({ version: 1, disks: Object.fromEntries(entries) }),
  );
  const promises = openPromises(dir);
  await promises.forget('d7', () => 2);
  await promises.raise('new', { closed_epoch: 1 });
  await assert.rejects(promises.raise('newer', { closed_epoch: 1 }), /too many disks/);
});

test('a deletion that an earlier release left unfinished does not fence a disk for ever', async (t) => {
  const promises = openPromises(directory(t));
  await promises.raise('d', { closed_epoch: Number.MAX_SAFE_INTEGER });
  await promises.forget('d', () => 5);
  assert.equal((await promises.of('d')).closed_epoch, 4);
});
