/** Follows docs/runbooks/cluster-lost.md with two labs, one after the other. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { awaitRemoteApi, labWeb } from '../../cli/lab/web.ts';
import { Browser } from '../../src/node/services/rapi/testing/browser.ts';
import { cli, type Lab, rowOf, waitForJob, waitUntil, withLab } from '../cluster/support.ts';
import { password, skein, succeeds, user_data } from './projects/world.ts';

async function fails(lab: Lab, line: string): Promise<string> {
  const { code, stderr } = await cli(lab, 'n1', line.split(' '));
  assert.notEqual(code, 0, line);
  return stderr;
}

async function runAsCarol(lab: Lab, op: object): Promise<void> {
  await awaitRemoteApi(lab);
  const browser = new Browser((await labWeb(lab))['n1']!);
  assert.equal((await browser.logIn('carol', password)).status, 200);
  const { status, ops } = await waitForJob(
    lab,
    'n1',
    await succeeds(browser, 'POST /skein/v1/jobs', { ops: [op] }),
  );
  assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
}

async function configure(lab: Lab): Promise<void> {
  await lab.node('n1').call('user.add', { name: 'carol', password, rights: [] });
  for (const line of [
    'cluster modify --require-authentication yes',
    'network add --network 10.9.0.0/24 lan',
    'network connect --nic-parameters mode=routed,link=main lan',
    'project add shop --networks lan --groups default --backup-targets vault',
    'project grant shop user:carol admin',
    'firewall add web --project shop',
    'backup schedule add nightly --target vault --at yearly --all --keep-last 2',
    'backup config enable vault',
  ])
    await skein(lab, line);
  await runAsCarol(lab, {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'web1',
    mode: 'create',
    disk_template: 'sharedfile',
    no_install: true,
    start: false,
    disks: [{ size: 16 }],
    nics: [{ network: 'lan', ip: '10.9.0.77', firewall: 'web' }],
    osparams_private: { 'cloud-init-user-data': `#cloud-config\n# ${user_data}` },
  });
}

test('a lost cluster is rebuilt from its configuration backup', async (t: TestContext) => {
  const outside = mkdtempSync(join(tmpdir(), 'skein-config-'));
  t.after(() => rmSync(outside, { recursive: true, force: true }));
  const [vault, key, wrong_key] = [join(outside, 'vault'), join(outside, 'key'), join(outside, 'wrong')];
  for (const path of [key, wrong_key]) execFileSync('age-keygen', ['-o', path], { stdio: 'ignore' });
  const add_target = `backup target add vault ${vault} --shared --key-saved --encryption-key-file`;
  const decrypt = (path: string): string =>
    execFileSync('age', ['-d', '-i', key, path], { encoding: 'utf8' });
  const filesOf = async (lab: Lab, own: boolean): Promise<string[]> =>
    (await lab.node('n1').call('config-backup.list', { target: 'vault' })).backups
      .filter(({ this_cluster }) => this_cluster === own)
      .map(({ id, cluster_uuid }) => join(vault, `_config-${cluster_uuid}`, `${id}.json.age`));
  const options = { nodes: 1, lease: 'default' } as const;
  let saved: readonly string[] = [];

  await t.test('a schedule saves and prunes it, and a failure is a health problem', async (t) => {
    const lab = await withLab(t, options);
    await skein(lab, `${add_target} ${key}`);
    await skein(lab, 'backup config create vault');
    assert.deepEqual((await lab.node('n1').call('backup.list', {})).backups, []);
    const [own] = await filesOf(lab, true);
    const folder = /_config-[\da-f-]+/.exec(own!)![0];
    assert.match(await fails(lab, `backup delete -f ${folder} --all`), /reserved for configuration backups/);
    await configure(lab);
    const isReported = async () =>
      /configuration to vault failed/.test(JSON.stringify(await lab.node('n1').call('health', {})));
    renameSync(vault, `${vault}-away`);
    assert.match(await fails(lab, 'backup schedule run nightly'), /failed: the configuration, web1/);
    await waitUntil(isReported, 'the health problem');
    renameSync(`${vault}-away`, vault);
    await skein(lab, 'backup config create vault');
    const [, second] = await filesOf(lab, true);
    await skein(lab, 'backup schedule run nightly');
    await waitUntil(async () => !(await isReported()), 'the end of the health problem');
    saved = await filesOf(lab, true);
    assert.deepEqual([saved.length, saved[0]], [2, second]);
  });

  await t.test('a new cluster gets it back', async (t) => {
    const lab = await withLab(t, options);
    const restore = 'backup config restore vault';
    assert.match(await fails(lab, `${add_target} ${wrong_key}`), /wrong encryption key/);
    await skein(lab, `${add_target} ${key}`);
    const [older, newest] = saved as [string, string];
    const genuine = readFileSync(newest);
    const forged = execFileSync('age', ['-e', '-a', '-i', key], {
      input: decrypt(newest).replaceAll('carol', 'carl'),
    });
    for (const content of [forged, genuine.subarray(0, -200), readFileSync(older)]) {
      writeFileSync(newest, content);
      assert.match(await fails(lab, restore), /is damaged, was changed/);
    }
    writeFileSync(newest, genuine);

    assert.match(await skein(lab, `${restore} --dry-run`), /Would restore:.*user carol/s);
    const report = await skein(lab, restore);
    t.diagnostic(report);
    assert.match(report, /Restored:.*user carol.*nightly: it is paused.*Restore these instances.*web1/s);
    await runAsCarol(lab, {
      OP_ID: 'OP_BACKUP_RESTORE',
      instance_name: 'web1',
      new_name: 'web1',
      target: 'vault',
    });
    const web1 = await rowOf(lab, 'n1', 'instance', 'web1');
    assert.deepEqual([web1['project'], web1['nic.ips']], ['shop', ['10.9.0.77']]);
    assert.match(await skein(lab, 'firewall list -o inst_list web'), /web1/);
    assert.match(await skein(lab, restore), /private OS parameters of web1.*\n1 restored/s);
    await skein(lab, 'instance start web1');

    const backups = readdirSync(join(vault, 'web1'));
    assert.match(await fails(lab, 'backup schedule run nightly'), /used by another cluster/);
    assert.deepEqual(readdirSync(join(vault, 'web1')), backups);
    await skein(lab, 'backup target take-over vault -f');
    await skein(lab, 'backup schedule resume nightly');
    await skein(lab, 'backup schedule run nightly');
    assert.deepEqual(await filesOf(lab, false), saved);
    assert.ok(decrypt((await filesOf(lab, true))[0]!).includes(user_data));
    assert.equal((await skein(lab, `${restore} --dry-run`)).split('\n')[0], report.split('\n')[0]);
    const leaks = spawnSync('grep', [
      '-rlD',
      'skip',
      '-e',
      user_data,
      '-e',
      'AGE-SECRET-KEY-1',
      lab.dir,
      vault,
    ]);
    assert.equal(String(leaks.stdout), '');
  });
});
