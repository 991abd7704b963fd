/** A host boots once with a wrong date, and makes backups, configuration backups and a snapshot. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../../cli/lab/faults.ts';
import { cli, waitUntil, withLab } from '../../cluster/support.ts';
import { skein } from '../projects/world.ts';
import { powerOnWithClock } from '../support/shifted-clock.ts';

test('the latest backup is listed last and is kept, even if the clock was ahead or behind', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-clock-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const [vault, key] = [join(dir, 'vault'), join(dir, 'key')];
  execFileSync('age-keygen', ['-o', key], { stdio: 'ignore' });
  const lab = await withLab(t, { nodes: 1, lease: 'default' });
  for (const line of [
    `backup target add vault ${vault} --shared --key-saved --encryption-key-file ${key}`,
    'instance add -t file -s 16m -o noop --no-install --no-start --no-nics -B memory=16m web',
    'backup schedule add nightly --target vault --at yearly --all --keep-last 2',
    'backup schedule pause nightly',
    'backup config enable vault',
  ])
    await skein(lab, line);
  const daysOf = (backups: readonly { time: number }[]): readonly number[] =>
    backups.map(({ time }) => Math.round((time - Date.now() / 1000) / 86_400) || 0);

  const offsets = [365, -730, 0];
  for (const [at, offset_days] of offsets.entries()) {
    await labPowerOff(lab, 'n1');
    await powerOnWithClock(lab, 'n1', offset_days);
    await waitUntil(async () => (await lab.node('n1').call('status', {})).lease_valid, 'the lease');
    await skein(lab, 'backup schedule run nightly');
    await skein(lab, `snapshot create web s${at}`);
    const expected = offsets.slice(0, at + 1).slice(-2);
    const { backups } = await lab.node('n1').call('backup.list', { instance: 'web' });
    assert.deepEqual(daysOf(backups), expected);
    const saved = await lab.node('n1').call('config-backup.list', { target: 'vault' });
    assert.deepEqual(daysOf(saved.backups), expected);
  }
  const { stdout } = await cli(lab, 'n1', ['snapshot', 'list', '--no-headers', '-o', 'name', 'web']);
  assert.deepEqual(stdout.trim().split(/\s+/), ['s0', 's1', 's2']);
  await skein(lab, 'backup verify web');
  await skein(lab, 'backup delete web --all -f');
  assert.deepEqual(readdirSync(join(vault, 'web')), []);
});
