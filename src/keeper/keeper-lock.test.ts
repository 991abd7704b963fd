import assert from 'node:assert/strict';
import fs, { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { takeKeeperLock } from './keeper-lock.ts';

test('a data directory admits one keeper, and a lock from an earlier boot is ignored', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'lock-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const path = join(dir, 'keeper.pid');
  takeKeeperLock(path);
  assert.throws(() => takeKeeperLock(path), /already serves this data directory/);

  // The PID and the start time are the same, as can happen on a host that boots identically each time.
  const [pid, start_ticks] = readFileSync(path, 'latin1').split(' ');
  writeFileSync(path, `${pid} ${start_ticks} an-earlier-boot\n`);
  const unlock = takeKeeperLock(path);
  unlock();
  assert.equal(existsSync(path), false);
});

function staleLock(t) {
  const dir = mkdtempSync(join(tmpdir(), 'lock-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const path = join(dir, 'keeper.pid');
  writeFileSync(path, '1 1 an-earlier-boot\n');
  return { dir, path };
}

for (const moment of ['has read', 'is about to remove'])
  test(`only one keeper runs if a second starts when the first ${moment} a stale lock`, (t) => {
    const { dir, path } = staleLock(t);
    const outcomes: string[] = [];
    const take = () => {
      try {
        takeKeeperLock(path);
        outcomes.push('runs');
      } catch (error) {
        outcomes.push(/already serves/.test(String(error)) ? 'refused' : String(error));
      }
    };
    const method = moment === 'has read' ? 'readFileSync' : 'rmSync';
    const original = fs[method];
    const { mock } = t.mock.method(fs, method, (file, options) => {
      if (file !== path) return original(file, options);
      mock.restore();
      syncBuiltinESMExports();
      const read = method === 'readFileSync' && original(file, options);
      // Both keepers have the pid of this test, so the first one's temporary file is put aside.
      const temporary = `${path}.${process.pid}`;
      fs.renameSync(temporary, join(dir, 'aside'));
      take();
      fs.renameSync(join(dir, 'aside'), temporary);
      return read || original(file, options);
    });
    syncBuiltinESMExports();
    take();
    assert.deepEqual(outcomes.sort(), ['refused', 'runs']);
    assert.deepEqual(readdirSync(dir), ['keeper.pid']);
  });

test('a keeper that died while it removed a stale lock does not block the next one', (t) => {
  const { dir, path } = staleLock(t);
  writeFileSync(`${path}.removal`, '2 2 an-earlier-boot\n');
  takeKeeperLock(path);
  assert.deepEqual(readdirSync(dir), ['keeper.pid']);
});
