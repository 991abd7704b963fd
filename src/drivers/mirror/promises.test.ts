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

test('are kept, and only raised', async (t) => {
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

test('that cannot be read are no reason to release anything', async (t) => {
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
