/** The background comparison of replicas, under a real guest that keeps writing. */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { imageNames } from './image-names.ts';
import { cli, cliOk, leaderOf, othersThan, rowOf, waitUntil, withLab } from './support.ts';
import { countOnConsole, runInGuest } from './support-guest.ts';
import { addMirrored, inSync, instance } from './support-mirror.ts';

test('a damaged secondary is reported until it is rebuilt, and a busy guest is not', {
  timeout: 600_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const via = await leaderOf(lab);
  const [home = '', second = ''] = othersThan(lab, via);
  const skein = (line: string): Promise<string> => cliOk(lab, via, line.split(' '));
  const output = async (line: string): Promise<string> => {
    const { stdout, stderr } = await cli(lab, via, line.split(' '));
    return stdout + stderr;
  };
  const eventually = (what: string, holds: () => Promise<unknown>) => waitUntil(holds, what, 180_000, 2_000);
  const compared = async (): Promise<unknown> =>
    (await rowOf(lab, via, 'instance', instance)).replicas_compared;
  const isAlerted = async (): Promise<boolean> => /replicas of web1 differ/.test(await output('alert list'));
  await addMirrored(lab, via, home, second);
  await inSync(lab, via);
  await countOnConsole(lab, via, instance);
  assert.equal(await compared(), null);

  const write = 'dd if=/dev/urandom of=/busy bs=4k count=16 conv=notrunc,fsync';
  await runInGuest(lab, via, instance, `(while [ ! -e /stop ]; do ${write}; done >/dev/null 2>&1 &)`);
  await skein('cluster modify --replica-compare-days 0.0001');
  await eventually('a comparison', compared);
  assert.match(await runInGuest(lab, via, instance, 'touch /stop; wc -c /busy'), /65536/);
  assert.doesNotMatch(readFileSync(logFile(lab.node(home)), 'utf8'), /"differs_at":\d/);
  assert.match(await skein(`instance info ${instance}`), /Last compared: +\d{4}-/);

  const dir = join(lab.node(second).disk_dir!, instance);
  const image = openSync(join(dir, imageNames(dir)[0]!), 'r+');
  writeSync(image, 'damage', 60 << 20);
  closeSync(image);
  await lab.node(via).call('raft.transfer', { to: second });
  await eventually('the alert', isAlerted);
  assert.match(
    await output('cluster verify'),
    /ERROR.*disk\/0 differ, first at byte 62914560.*replace-disks/,
  );
  assert.match(await skein(`instance info ${instance}`), /Comparison: +the replicas of disk\/0 differ/);
  assert.match(await output(`instance migrate -f ${instance}`), /cannot be migrated: the replicas .* differ/);
  assert.match(await output(`instance failover -f --dry-run ${instance}`), /replicas of disk\/0 differ/);
  assert.equal((await rowOf(lab, via, 'instance', instance)).pnode, home);

  await skein(`instance replace-disks --on-secondary ${instance}`);
  await inSync(lab, via);
  await eventually('the end of the alert', async () => !(await isAlerted()));
  await skein(`instance migrate -f ${instance}`);
  const before = await compared();
  await eventually('a comparison by the new primary', async () => (await compared()) !== before);
  assert.doesNotMatch(await output('cluster verify'), /differ/);
});
