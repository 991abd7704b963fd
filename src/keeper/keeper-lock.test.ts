import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { takeKeeperLock } from './keeper-lock.ts';

test('one keeper a data directory; the file of one that ended with an earlier boot stops nobody', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'lock-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const path = join(dir, 'keeper.pid');
  takeKeeperLock(path);
  assert.throws(() => takeKeeperLock(path), /already serves this data directory/);

  // The same id and start time, as on a host that boots the same way each time.
  const [pid, start_ticks] = readFileSync(path, 'latin1').split(' ');
  writeFileSync(path, `${pid} ${start_ticks} an-earlier-boot\n`);
  const unlock = takeKeeperLock(path);
  unlock();
  assert.equal(existsSync(path), false);
});
