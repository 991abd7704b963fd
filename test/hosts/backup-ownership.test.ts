/**
 * Tests which instance owns a backup and which cluster owns a target, and what a restore requires and
 * preserves. It uses real agents and QEMU.
 */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { cli, cliOk, type Lab, onClient, rowOf, waitForJob, withLab } from '../cluster/support.ts';
import { skein } from './support/record-backups.ts';
import { S3Server, whyNoS3 } from './support/s3-server.ts';

const one_node = { hypervisor: 'kvm', lease: 'default', nodes: 1 } as const;
const small = '-t sharedfile --no-install --no-start --no-nics -B memory=16';

async function fails(lab: Lab, line: string, input = ''): Promise<string> {
  const { code, stderr } = await cli(lab, 'n1', line.split(' '), { timeout_ms: 120_000, input });
  assert.notEqual(code, 0, line);
  return stderr;
}

const pathsOf = async (lab: Lab, name: string): Promise<readonly string[]> =>
  (await rowOf(lab, 'n1', 'instance', name))['disk.paths'] as string[];

/** Writes a word to the start of each disk. */
async function label(lab: Lab, name: string, ...words: string[]): Promise<void> {
  for (const [at, path] of (await pathsOf(lab, name)).entries())
    writeFileSync(path, `${words[at]}\0`, { flag: 'r+' });
}

const labelsOf = async (lab: Lab, name: string): Promise<readonly string[]> =>
  (await pathsOf(lab, name)).map((path) => readFileSync(path).toString('latin1', 0, 32).split('\0')[0]!);

async function backUp(lab: Lab, name: string): Promise<string> {
  await skein(lab, `backup create ${name}`);
  return (await idsOf(lab, name)).at(-1)!;
}

const idsOf = async (lab: Lab, instance: string): Promise<readonly string[]> =>
  (await lab.node('n1').call('backup.list', { instance }, { timeout_ms: 60_000 })).backups.map(
    ({ id }) => id,
  );

/** A client of the remote API with a new token. */
async function clientWith(lab: Lab, name: string, rights: string) {
  const token = (await skein(lab, `token add ${name} ${rights}`)).trim();
  const curl = ['curl', '-sk', '--noproxy', '*', '-H', `Authorization: Bearer ${token}`];
  const ask = (path: string, ...more: string[]) =>
    onClient(lab, [...curl, ...more, `https://${lab.node('n1').address}:5080/skein/v1/${path}`], 60_000);
  return {
    list: (instance: string) => ask(`backups?instance=${instance}`),
    /** Resolves to the refusal, or to the status and the result of the job. */
    async run(op: object): Promise<string> {
      const answer = await ask(
        'jobs',
        '-H',
        'Content-Type: application/json',
        '-d',
        JSON.stringify({ ops: [op] }),
      );
      if (answer.includes('Forbidden')) return answer;
      const { status, ops } = await waitForJob(lab, 'n1', Number(answer.replace(/\D/g, '')));
      return `${status} ${JSON.stringify(ops[0]!.result)}`;
    },
  };
}

test('backups belong to instances, and targets to clusters', async (t: TestContext) => {
  const lab = await withLab(t, one_node);
  const vault = join(lab.dir, 'vault');
  await skein(lab, `backup target add vault ${vault} --shared`);

  await t.test('one location is one target', async () => {
    symlinkSync(vault, `${vault}-link`);
    for (const place of [`${vault} --node n1`, `${vault}-link --shared`])
      assert.match(await fails(lab, `backup target add archive ${place}`), /vault already has this location/);
    assert.deepEqual(readdirSync(vault), ['_skein-target.txt']);
  });

  await t.test("a former namesake's backups need the option and cluster:modify", async () => {
    await skein(lab, `instance add ${small} -s 8 db`);
    await label(lab, 'db', 'former');
    const id = await backUp(lab, 'db');
    await skein(lab, 'instance rename db db-old');
    await skein(lab, `instance add ${small} -s 8 db`);
    await label(lab, 'db', 'present');
    assert.match(await fails(lab, 'backup restore db -f'), /another instance .*now db-old/);
    assert.match(await fails(lab, 'backup delete db --all -f'), /no backups of its own/);

    const tenant = await clientWith(lab, 'tenant', 'instance:*:db');
    const admin = await clientWith(lab, 'admin', 'instance:* cluster:modify');
    assert.deepEqual(
      [(await tenant.list('db')).includes(id), (await admin.list('db')).includes(id)],
      [false, true],
    );
    const of_db = { instance_name: 'db', target: 'vault' };
    const verify = { OP_ID: 'OP_BACKUP_VERIFY', ...of_db, id };
    for (const op of [
      verify,
      { OP_ID: 'OP_BACKUP_RESTORE', ...of_db },
      { OP_ID: 'OP_BACKUP_DELETE', ...of_db, ids: [id] },
    ]) {
      assert.match(await tenant.run(op), /^error.*another instance/);
      assert.match(await tenant.run({ ...op, other_instance: true }), /lacks cluster:modify/);
    }
    assert.match(await admin.run({ ...verify, other_instance: true }), /^success/);
    assert.deepEqual(await labelsOf(lab, 'db'), ['present']);
    await skein(lab, 'backup restore db -f --other-instance');
    assert.deepEqual(await labelsOf(lab, 'db'), ['former']);
  });

  await t.test(
    'a renamed instance lists, restores and prunes the backups under its former name',
    async () => {
      const [former] = await idsOf(lab, 'db-old');
      const of_namesake = await backUp(lab, 'db');
      assert.deepEqual(await idsOf(lab, 'db-old'), [former]);
      await label(lab, 'db-old', 'changed');
      await skein(lab, 'backup verify db-old');
      await skein(lab, 'backup restore db-old -f');
      assert.deepEqual(await labelsOf(lab, 'db-old'), ['former']);
      const tenant = await clientWith(lab, 'renamer', 'instance:*:db-old');
      const verify = {
        OP_ID: 'OP_BACKUP_VERIFY',
        instance_name: 'db-old',
        target: 'vault',
        former_name: 'db',
      };
      assert.match(await tenant.run(verify), /^success/);
      assert.match(await tenant.run({ ...verify, id: of_namesake }), /^error.*another instance/);
      const newest = await backUp(lab, 'db-old');
      await skein(lab, 'backup prune db-old --target vault --keep-last 1');
      assert.deepEqual([await idsOf(lab, 'db-old'), await idsOf(lab, 'db')], [[newest], [of_namesake]]);
    },
  );

  await t.test('a re-created instance owns its earlier backups, and a copy does not', async () => {
    await skein(lab, `instance add ${small} -s 8 web`);
    await label(lab, 'web', 'first');
    const first = await backUp(lab, 'web');
    await skein(lab, 'instance remove -f web');
    await skein(lab, 'backup restore web --as copy');
    await skein(lab, 'instance rename copy web');
    assert.match(await fails(lab, 'backup restore web -f'), /another instance/);
    for (const word of ['second', 'third']) {
      await skein(lab, 'instance remove -f web');
      await skein(lab, 'backup restore web');
      await label(lab, 'web', word);
      await backUp(lab, 'web');
    }
    await skein(lab, `backup restore web ${first} -f`);
    assert.deepEqual(await labelsOf(lab, 'web'), ['first']);
    await skein(lab, 'backup prune web --target vault --keep-last 1');
    assert.equal((await idsOf(lab, 'web')).length, 1);
  });

  await t.test('while a change waits for the next start, a backup has the disks of the guest', async () => {
    await skein(lab, `instance add ${small} --disk 0:size=8 --disk 1:size=8 vm`);
    await label(lab, 'vm', 'root', 'data');
    await skein(lab, 'instance startup vm');
    await skein(lab, 'instance modify --no-hotplug --disk add:size=8 vm');
    const with_pending = await backUp(lab, 'vm');
    await skein(lab, 'instance clone --no-start vm twin');
    assert.deepEqual(await labelsOf(lab, 'twin'), ['root', 'data', '']);
    await skein(lab, 'instance shutdown --timeout 0 vm');
    await label(lab, 'vm', 'x', 'y', 'added');
    await skein(lab, `backup restore vm ${with_pending} -f`);
    assert.deepEqual(await labelsOf(lab, 'vm'), ['root', 'data', 'added']);

    await skein(lab, 'instance startup vm');
    await skein(lab, 'instance modify -f --no-hotplug --disk 1:remove vm');
    await backUp(lab, 'vm');
    await skein(lab, 'backup restore vm --as with-removed');
    assert.deepEqual(await labelsOf(lab, 'with-removed'), ['root', 'data', 'added']);
    await skein(lab, 'instance shutdown --timeout 0 vm');
  });

  await t.test(
    'a new cluster restores without the images, and writes only after it has taken over',
    async (t) => {
      const [image, iso] = [join(lab.dir, 'base.raw'), join(lab.dir, 'installer.iso')];
      writeFileSync(image, Buffer.alloc(1 << 20, 'image\0'));
      writeFileSync(iso, Buffer.alloc(1 << 20).fill('\x01CD001\x01', 32_768, 32_775));
      await skein(lab, `image add base ${image}`);
      await skein(lab, `image add installer ${iso}`);
      await skein(
        lab,
        `instance add ${small} -O os-image=base,os-iso=installer --disk 0:size=8,total-iops=77 app`,
      );
      await label(lab, 'app', 'written');
      const id = await backUp(lab, 'app');
      const files = (): readonly unknown[] => readdirSync(vault, { recursive: true }).sort();
      const before = files();

      const other = await withLab(t, one_node);
      await skein(other, `backup target add old ${vault} --shared`);
      await skein(other, 'backup restore app');
      assert.deepEqual(await labelsOf(other, 'app'), ['written']);
      assert.match(await skein(other, 'instance info app'), /total-iops\W+77/);
      await skein(other, 'instance startup app');
      await skein(other, 'backup verify app');
      for (const line of ['backup create app', `backup delete app ${id} -f`])
        assert.match(await fails(other, line), /used by another cluster.*take-over old/);
      assert.deepEqual(files(), before);

      await skein(other, 'backup target take-over old -f');
      await backUp(other, 'app');
      assert.match(await fails(lab, 'backup create app'), /used by another cluster/);
      assert.match(
        await fails(lab, 'backup prune app --target vault --keep-last 1'),
        /used by another cluster/,
      );
      assert.equal((await idsOf(lab, 'app')).length, 2);
    },
  );
});

test('a new S3 key is tried before it replaces the old one', { skip: whyNoS3 }, async (t: TestContext) => {
  let server: S3Server | undefined;
  t.after(() => server?.remove());
  const lab = await withLab(t, { ...one_node, hypervisor: 'fake' });
  server = new S3Server(lab);
  await server.start();
  const add = `backup target add far ${server.url} --access-key ${server.access_key} --secret-key-file -`;
  await cliOk(lab, 'n1', add.split(' '), { input: server.secret_key });
  await skein(lab, `instance add ${small} -s 8 web`);
  const modify = 'backup target modify far --secret-key-file -';
  assert.match(await fails(lab, modify, 'wrong-key'), /SignatureDoesNotMatch|Forbidden/);
  await backUp(lab, 'web');

  await server.kill();
  server.secret_key = 'the-second-key';
  await server.start();
  assert.match(await fails(lab, 'backup list'), /SignatureDoesNotMatch|Forbidden/);
  await cliOk(lab, 'n1', modify.split(' '), { input: server.secret_key });
  await backUp(lab, 'web');
  assert.equal((await idsOf(lab, 'web')).length, 2);
});
