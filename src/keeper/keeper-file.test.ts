import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { KeptProcess } from '../drivers/process/types.ts';
import { beginBoot, readKeeperFile, withRaisedBoot, writeKeeperFile } from './keeper-file.ts';

const master = { netdev: 'eth0', ip: '192.0.2.1', netmask: 24, family: 4 as const, script: '' };

function inDirectory(body: (dir: string) => void): void {
  const dir = mkdtempSync(join(tmpdir(), 'keeper-file-'));
  try {
    body(dir);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test('the saved boot number rises only with a new boot ID, and the recorded master IP is kept', () =>
  inDirectory((dir) => {
    assert.equal(beginBoot(dir, 'a').file.boot, 1);
    const { path, file } = beginBoot(dir, 'a');
    assert.equal(file.boot, 1);
    writeKeeperFile(path, { ...file, master });
    assert.deepEqual(beginBoot(dir, 'b').file, { boot: 2, boot_id: 'b', master });
    assert.deepEqual(readKeeperFile(path), { boot: 2, boot_id: 'b', master });
  }));

test('the boot number is raised above the saved and the given one, unless a guest or step runs', () => {
  const file = { boot: 3, released: { web: 7 } };
  const kept = (name: string, is_protected: boolean) => [{ name, protected: is_protected } as KeptProcess];
  assert.deepEqual(withRaisedBoot(file, 8, kept('gate', false)), { boot: 9, released: {} });
  assert.equal(withRaisedBoot(file, 1, []).boot, 4);
  assert.throws(() => withRaisedBoot(file, 8, kept('guest/web', false)), /while guest\/web exists/);
  assert.throws(() => withRaisedBoot(file, 8, kept('adopted/12', true)), /cannot change/);
  assert.throws(() => withRaisedBoot(file, 8.5, []), /not an integer/);
});

test('a damaged keeper.json stops the keeper and is left unchanged', () =>
  inDirectory((dir) => {
    for (const text of [
      '',
      '{',
      'null',
      '{"boot":0,"boot_id":"a"}',
      '{"boot":"2","boot_id":"a"}',
      '{"boot":2}',
    ]) {
      writeFileSync(join(dir, 'keeper.json'), text);
      assert.throws(() => beginBoot(dir, 'a'), /keeper\.json .*cannot be reconstructed/);
      assert.equal(readFileSync(join(dir, 'keeper.json'), 'utf8'), text);
    }
  }));
