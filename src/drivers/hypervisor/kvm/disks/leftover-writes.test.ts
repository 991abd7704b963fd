import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { syncLeftoverWrites } from './leftover-writes.ts';

test('a guest does not start while the writes of its predecessor are unsynced', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'skein-leftover-'));
  t.after(() => rmSync(directory, { recursive: true }));
  // Opening a pipe blocks until it has a reader, like a sync on slow storage.
  const path = join(directory, 'image');
  execFileSync('mkfifo', [path]);
  const sync = syncLeftoverWrites([{ path, mode: 'rw', mirror: { even: false } }], 100);
  const outcome = await sync.catch(String);
  const reader = openSync(path, 'r+');
  await setTimeout(300);
  closeSync(reader);
  assert.match(String(outcome), /has not stored the last writes/);
});
