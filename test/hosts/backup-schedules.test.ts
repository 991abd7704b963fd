/** A schedule in a cluster of real agents. It runs every minute, so the test takes about three. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cli, killAgent, leaderOf, rows, waitUntil, withLab } from '../cluster/support.ts';
import { useOwnTmpdir } from './support/own-tmpdir.ts';

useOwnTmpdir();

test('a schedule runs once each time, across a change of leader, and deletes old backups', async (t) => {
  const lab = await withLab(t, { lease: 'default' });
  async function skein(line: string, ...more: string[]): Promise<string> {
    const { code, stdout, stderr } = await cli(lab, 'n1', [...line.split(' '), ...more]);
    assert.equal(code, 0, stderr);
    return stderr + stdout;
  }
  const add = 'instance add -t sharedfile -s 16m -o skein-busybox+default --no-install --no-nics';
  await skein(`${add} --tags nightly web`);
  await skein(`${add} db`);
  await skein(`backup target add nas ${lab.dir}/nas --shared`);
  const ids = async (instance: string) =>
    (await lab.node('n1').call('backup.list', { instance })).backups.map(({ id }) => id);
  for (const instance of ['web', 'web', 'db']) await skein(`backup create ${instance} --target nas`);
  const [oldest] = await ids('web');
  assert.match(await skein('backup prune web --target nas --keep-last 1 --preview'), new RegExp(oldest!));
  assert.equal((await ids('web')).length, 2);

  const added = await skein(
    'backup schedule add often --target nas --tags nightly --keep-last 2 --at',
    '* * * * *',
  );
  assert.match(added, /covers 1 instance now; its next run is at \d{4}-\d\d-\d\d \d\d:\d\d/);
  assert.match(
    (await cli(lab, 'n1', 'backup target remove nas'.split(' '))).stderr,
    /used by schedule often/,
  );
  const runs = async () =>
    (await rows(lab, 'n1', 'job')).filter(({ summary }) => String(summary).includes('SCHEDULE_RUN'));
  await waitUntil(async () => (await runs()).length > 0, 'the first run', 90_000);
  await killAgent(lab, await leaderOf(lab));
  const succeeded = async () => (await runs()).filter(({ status }) => status === 'success').length >= 2;
  await waitUntil(succeeded, 'two runs', 120_000, 500);
  await skein('backup schedule pause often');

  const minutes = (await runs()).map(({ received_ts }) => Math.floor((received_ts as number[])[0]! / 60));
  assert.deepEqual(minutes, [minutes[0], minutes[0]! + 1]);
  const left = await ids('web');
  assert.deepEqual([left.length, left.includes(oldest!), (await ids('db')).length], [2, false, 1]);
  await skein('backup verify web --target nas');
  const listed = await skein('backup schedule list');
  t.diagnostic(`${added}${listed}`);
  assert.match(listed, /often +nas +\* \* \* \* \* +tag=nightly +last=2 .* success +every minute \(\S+\)/);
});
