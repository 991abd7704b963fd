import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { resetFakeCluster } from '../../testing/fake-rows.ts';

const agent = await startFakeAgent();
after(() => agent.close());

const [older, newer] = ['20260301T021500Z-4f9a1c', '20260302T021500Z-b07e52'];
const run = (line: string) => runCli(agent.socket, line.split(' '));

function listing(error: string | null): void {
  const common = { instance: 'web1', kind: 'full', size_bytes: 1, problem: null, verified: null };
  agent.handle('backup.list', () => ({
    backups: [
      { ...common, id: older, target: 'vault', time: 1_772_331_300 },
      { ...common, id: newer, target: 'nas', time: 1_772_417_700 },
    ],
    targets: [
      { name: 'vault', error: null },
      { name: 'nas', error: null },
      { name: 'far', error },
    ],
  }));
}

beforeEach(() => {
  resetFakeCluster(agent);
  listing(null);
});

/** Runs a command line and returns the opcodes that it submitted. */
async function submitted(line: string): Promise<readonly unknown[]> {
  agent.requests.length = 0;
  await run(line);
  const jobs = agent.requests.flatMap(({ method, params }) =>
    method === 'submit' ? (params.jobs as { ops: unknown[] }[]) : [],
  );
  return jobs.flatMap(({ ops }) => ops);
}

test('a restore takes the newest backup of all targets, and asks before it overwrites disks', async () => {
  const restore = { OP_ID: 'OP_BACKUP_RESTORE', instance_name: 'web1' };
  assert.deepEqual(await submitted('backup restore web1'), []);
  assert.deepEqual(await submitted('backup restore web1 -f'), [{ ...restore, target: 'nas', id: newer }]);
  assert.deepEqual(await submitted(`backup restore web1 ${older} --as web9`), [
    { ...restore, target: 'vault', id: older, new_name: 'web9' },
  ]);
});

test('while a target cannot be read, no backup is taken for the newest', async () => {
  listing('it hangs');
  assert.match((await run('backup restore web1 -f')).err, /cannot read target far: it hangs/);
  assert.equal((await submitted(`backup restore web1 ${older} -f`)).length, 1);
  const { status, out } = await run('backup list web1');
  assert.equal(status, 1);
  assert.match(out, /^web1 +20260301T021500Z-4f9a1c vault +2026-03-01 02:15 full +1M -$/m);
});

test('backup delete without IDs asks, and then removes the exports and no backup', async () => {
  assert.deepEqual(await submitted('backup delete web1'), []);
  assert.match(
    (await run('backup delete web1')).err,
    /delete the exports of web1.*backups in targets are kept/,
  );
  assert.deepEqual(await submitted('backup delete web1 -f'), [
    { OP_ID: 'OP_BACKUP_REMOVE', instance_name: 'web1' },
  ]);
  assert.deepEqual(await submitted('backup delete web1 --target nas -f'), []);
  assert.deepEqual(await submitted(`backup delete web1 ${newer} -f`), [
    { OP_ID: 'OP_BACKUP_DELETE', instance_name: 'web1', target: 'nas', ids: [newer] },
  ]);
});

test('a target is not guessed', async () => {
  assert.match((await run('backup create web1')).err, /several backup targets: vault, nas, far/);
  assert.match((await run('backup target add a /srv/a')).err, /--node NODE or --shared/);
  assert.match((await run('backup target add a https://s3.example.org/bucket')).err, /needs credentials/);
});

test('the backups of a former namesake are taken only on request', async () => {
  const common = { instance: 'web1', target: 'vault', time: 1, renamed_to: null };
  agent.handle('backup.list', () => ({
    backups: [
      { ...common, id: older, other_instance: false },
      { ...common, id: newer, other_instance: true },
    ],
    targets: [],
  }));
  const of_web = { instance_name: 'web1', target: 'vault' };
  const restore = { OP_ID: 'OP_BACKUP_RESTORE', ...of_web };
  assert.deepEqual(await submitted('backup restore web1 -f'), [{ ...restore, id: older }]);
  assert.deepEqual(await submitted(`backup restore web1 ${newer} -f`), []);
  assert.deepEqual(await submitted(`backup restore web1 ${newer} -f --other-instance`), [
    { ...restore, id: newer, other_instance: true },
  ]);
  assert.deepEqual(await submitted('backup delete web1 --all -f'), [
    { OP_ID: 'OP_BACKUP_DELETE', ...of_web, ids: [older] },
  ]);
});

test('recovery points from another site are not chosen while the instance has backups', async () => {
  const common = { instance: 'web1', time: 1, renamed_to: null };
  agent.handle('backup.list', () => ({
    backups: [
      { ...common, id: older, target: 'vault' },
      { ...common, id: newer, target: 'site-dr' },
    ],
    targets: [
      { name: 'site-dr', reserved: true, error: null },
      { name: 'site-far', reserved: true, error: 'its node is down' },
    ],
  }));
  assert.partialDeepStrictEqual(await submitted('backup restore web1 -f'), [{ id: older }]);
  assert.partialDeepStrictEqual(await submitted(`backup restore web1 ${newer} -f`), [{ id: newer }]);
});
