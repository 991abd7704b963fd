/**
 * What the agents report about a mirrored disk: the time left of its resync, its write path, and how it frees
 * space.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { cliOk, rowOf, waitUntil, withLab } from './support.ts';
import { runsOnce } from './support-guest.ts';
import { inSync, instance } from './support-mirror.ts';

test('a resync shows its time left, and instance info shows the path, also after a migration', async (t) => {
  const lab = await withLab(t, { nodes: 2, hypervisor: 'kvm', lease: 'default' });
  const run = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const row = () => rowOf(lab, 'n1', 'instance', instance);
  const shown = /Write path: +fast\s+Frees space: +when the guest writes zeros/;
  const info = () => run(`instance info ${instance}`);
  const showsPath = () =>
    waitUntil(async () => shown.test(await info()), 'the path of the disk').catch(async () =>
      assert.match(await info(), shown),
    );
  await run('cluster modify -D mirror:resync-rate=4096');
  const options = '-o noop --no-install --no-nics --ignore-ipolicy -B memory=16m -H disk_discard=unmap';
  await run(`instance add -t mirror -n n1:n2 -s 8g ${options} ${instance}`);
  await run(`instance startup ${instance}`);
  await inSync(lab, 'n1');
  await showsPath();

  // This stands for writes that had reached only the primary replica when the guest crashed.
  const [path] = (await row())['disk.paths'] as string[];
  writeFileSync(join(lab.node('n1').disk_dir!, instance, basename(path!)), Buffer.alloc(200 << 20, 1), {
    flag: 'r+',
  });
  process.kill((await runsOnce(lab, 'n1', instance)).pid, 'SIGKILL');
  await waitUntil(
    async () => /^behind on n2, \d+ MiB left, about \d+ /.test(String((await row()).mirror)),
    'the time left',
  );
  // If the disk's holes were counted as data, the estimate would be half an hour.
  const left_s = Number((await row()).resync_seconds_left);
  assert.ok(left_s > 0 && left_s < 300, `${left_s} s are left`);
  await run('cluster modify -D mirror:resync-rate=61440');
  await inSync(lab, 'n1');

  await run(`instance migrate -f ${instance}`);
  await showsPath();
});
