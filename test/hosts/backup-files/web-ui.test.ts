/** Fetches a file from a real file system in a backup, in Chromium. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { withLab } from '../../cluster/support.ts';
import { imagesOf } from '../../long/add-record-guest.ts';
import { no_browser } from '../browser.ts';
import { openLaptop, withBrowser } from '../support/laptop.ts';

const skip = no_browser || ((await findProgram('guestfish')) === null && 'needs guestfish');

test('browses a backup, and downloads a file', { skip, timeout: 400_000 }, async (t) => {
  const lab = await withLab(t, { nodes: 1, lease: 'default' });
  const { page, run, open, link, inspect } = await openLaptop(await withBrowser(t), lab);
  const name = 'a&b #1 <i>.conf';
  mkdirSync(`${lab.dir}/tree/etc/ssh`, { recursive: true });
  writeFileSync(`${lab.dir}/tree/etc/${name}`, 'saved');
  await run(`backup target add vault ${lab.dir}/vault --shared`);
  await run('instance add -t sharedfile -s 16 --no-install --no-start --no-nics web');
  const [image] = await imagesOf(lab, 'n1', 'web');
  execFileSync('mkfs.ext4', ['-qF', '-d', `${lab.dir}/tree`, image!]);
  await run('backup create web');
  await open('instances/web/backups');
  await link('Files').click();
  await link('disk0').or(page.getByRole('alert')).waitFor({ timeout: 300_000 });
  await inspect('file-systems');
  await link('disk0').click();
  await link('etc').click();
  await link('ssh').waitFor();
  await inspect('files');
  const [download] = await Promise.all([page.waitForEvent('download'), link(`Download ${name}`).click()]);
  assert.equal(readFileSync(await download.path(), 'utf8'), 'saved');
});
