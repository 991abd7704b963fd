import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createLogicalVolumeDriver } from './logical-volumes.ts';
import { createLvm, deviceSettings } from './lvm-command.ts';

test("the host's own filter stays in force behind the rules for DRBD", () => {
  const expected = (rest: string) =>
    `devices { scan_lvs=0 global_filter=["r|^/dev/drbd|","r|^/dev/block/147:|","r|[.]rbd[.]disk|"${rest}] }`;
  assert.equal(deviceSettings('global_filter="a|.*|"\n'), expected(''));
  assert.equal(deviceSettings('global_filter=["r|/dev/sdb|","a/.*/"]\n'), expected(',"r|/dev/sdb|"'));
  assert.equal(
    deviceSettings('global_filter=["a|^/dev/md[01]\\"|","r|.*|"]\n'),
    expected(',"a|^/dev/md[01]\\"|","r|.*|"'),
  );
});

/** Makes an empty directory the only one in PATH. */
function ownPath(t: TestContext): string {
  const { PATH } = process.env;
  const directory = mkdtempSync(join(tmpdir(), 'skein-lvm-'));
  process.env.PATH = directory;
  t.after(() => {
    process.env.PATH = PATH;
    rmSync(directory, { recursive: true });
  });
  return directory;
}

test('without LVM, the driver names the package and reports no space', async (t) => {
  ownPath(t);
  const driver = createLogicalVolumeDriver(() => 'xenvg');
  assert.match((await driver.capabilities()).reason, /lvm2/);
  const [usage] = await driver.pools();
  assert.equal(usage?.free_mib, 0);
  assert.match(String(usage.problem), /xenvg cannot be read: .*"lvm"/);
});

test('after a report has hung, the next one fails without another command', async (t) => {
  const directory = ownPath(t);
  const calls = join(directory, 'calls');
  const install = (script: string) =>
    writeFileSync(join(directory, 'lvm'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  writeFileSync(calls, '');
  const lvm = createLvm(200);
  install('exec /bin/sleep 60');
  await assert.rejects(lvm.report('vgs', 'xenvg', ['vg_name']), /LVM does not answer: vgs did not finish/);
  install(`echo called >${calls}`);
  await assert.rejects(lvm.report('lvs', 'xenvg', ['lv_name']), { code: 'timeout' });
  assert.equal(readFileSync(calls, 'utf8'), '');
});
