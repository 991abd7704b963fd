/**
 * Encrypted and compressed backups in a directory of another node and in MinIO, and their restore without the
 * cluster.
 */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseAgeKey } from '../../src/text/age-key.ts';
import { cli, cliOk, type Lab, withLab } from '../cluster/support.ts';
import { imagesOf } from '../long/add-record-guest.ts';
import { manualCommands } from './support/manual-commands.ts';
import { diskOf, skein } from './support/record-backups.ts';
import { S3Server, whyNoS3 } from './support/s3-server.ts';

const marker = randomBytes(12).toString('hex');

async function refuses(lab: Lab, line: string, why: RegExp): Promise<void> {
  const { code, stderr } = await cli(lab, 'n1', line.split(' '), { timeout_ms: 120_000 });
  assert.notEqual(code, 0, line);
  assert.match(stderr, why);
}

const filesWith = (text: string, dir: string): string =>
  String(spawnSync('grep', ['-rlF', '-D', 'skip', text, dir]).stdout);

/** Changes the disk first. Random data surrounds the marker, so that compression alone does not hide it. */
async function backUp(lab: Lab, target: string, kind: string): Promise<string> {
  const [disk] = await imagesOf(lab, 'n1', 'web');
  const data = randomBytes(kind === 'full' ? 10 << 20 : 1 << 20);
  data.write(marker, 500_000);
  writeFileSync(disk!, data, { flag: 'r+' });
  await skein(lab, `backup create web --target ${target}`);
  const { backups } = await lab.node('n1').call('backup.list', { target }, { timeout_ms: 60_000 });
  assert.equal(backups.at(-1)!.kind, kind);
  return backups.at(-1)!.id;
}

test('encrypted backups', { skip: whyNoS3 }, async (t) => {
  let server: S3Server | undefined;
  t.after(() => server?.remove());
  const lab = await withLab(t, { hypervisor: 'fake', lease: 'default', nodes: 2 });
  const dir = mkdtempSync(join(tmpdir(), 'skein-encrypted-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const [key, wrong_key, vault, folder] = [`${dir}/key`, `${dir}/wrong`, `${dir}/vault`, `${dir}/vault/web`];
  for (const path of [key, wrong_key]) execFileSync('age-keygen', ['-o', path], { stdio: 'ignore' });
  const withKey = (path: string): string => `--encryption-key-file ${path} --key-saved`;
  await skein(
    lab,
    `instance add -t sharedfile -n n1 -s 16 --no-install --no-start --no-nics -B memory=16 --tags ${marker} web`,
  );

  await t.test('in S3 they are verified, pruned and restored', async () => {
    server = new S3Server(lab);
    await server.start();
    const add = `backup target add far ${server.url} --access-key skein --secret-key-file - --compress ${withKey(key)}`;
    await cliOk(lab, 'n1', add.split(' '), { input: server.secret_key, timeout_ms: 120_000 });
    await backUp(lab, 'far', 'full');
    await skein(lab, 'backup target modify far --format 2');
    await backUp(lab, 'far', 'incremental');
    assert.equal(filesWith(marker, server.directory), '');
    await skein(lab, 'backup prune web --target far --keep-last 1');
    await skein(lab, 'backup verify web');
    await skein(lab, 'backup restore web --as copy');
    assert.ok((await diskOf(lab, 'copy')).equals(await diskOf(lab, 'web')));
    await skein(lab, 'backup target remove far');
  });

  let id = '';
  await t.test('earlier plain backups stay readable, but later ones are refused', async () => {
    await skein(lab, `backup target add vault ${vault} --node n2`);
    const plain = await backUp(lab, 'vault', 'full');
    const manifest = readFileSync(`${folder}/${plain}.json`);
    assert.notEqual(filesWith(marker, vault), '');
    await refuses(lab, `backup target modify vault --encryption-key-file ${key}`, /--key-saved/);
    await skein(lab, `backup target modify vault --compress ${withKey(key)}`);
    await refuses(lab, `backup target modify vault ${withKey(wrong_key)}`, /already has an encryption key/);
    await backUp(lab, 'vault', 'full');
    id = await backUp(lab, 'vault', 'incremental');
    await skein(lab, `backup verify web ${plain}`);
    await skein(lab, 'backup prune web --target vault --keep-last 1');
    assert.equal(filesWith(marker, vault), '');
    assert.deepEqual(
      readdirSync(folder).filter((name) => !name.endsWith('.age')),
      [],
    );
    writeFileSync(`${folder}/${plain}.json`, manifest);
    await refuses(lab, `backup verify web ${plain}`, /not written with the target's key/);
    rmSync(`${folder}/${plain}.json`);
    assert.equal(filesWith(parseAgeKey(readFileSync(key, 'utf8'))!, lab.dir), '');
  });

  const original = await diskOf(lab, 'web');
  await t.test('the commands of the guide restore one without Skein', () => {
    const guide = readFileSync(new URL('../../docs/guide/backup-encryption.md', import.meta.url), 'utf8');
    const script = /^folder=.*\n([^`]+)/m.exec(guide)![1]!;
    execFileSync('sh', ['-ec', script], { cwd: dir, env: { PATH: process.env.PATH, folder, key, id } });
    assert.ok(readFileSync(`${dir}/disk0.raw`).equals(original));
  });

  await t.test('another cluster restores one, but only with the right key and whole files', async (t) => {
    const other = await withLab(t, { hypervisor: 'fake', lease: 'default', nodes: 1 });
    const add = `backup target add vault ${vault} --shared`;
    await refuses(other, add, /is encrypted, and this cluster does not have its key/);
    await refuses(other, `${add} ${withKey(wrong_key)}`, /wrong encryption key/);
    await skein(other, `${add} ${withKey(key)}`);
    await skein(other, 'backup restore web');
    assert.ok((await diskOf(other, 'web')).equals(original));
    const path = `${folder}/${id}.disk0.qcow2.zst.age`;
    const good = readFileSync(path);
    writeFileSync(path, good.with(99_999, good[99_999]! ^ 1));
    await refuses(other, 'backup verify web', /damaged or was changed/);
    writeFileSync(path, good.subarray(0, -1));
    await refuses(other, 'backup verify web', /wrong size/);
    writeFileSync(path, good);
  });

  await t.test('the commands of the guide also restore one of format 2', async () => {
    await skein(lab, 'backup target modify vault --format 2');
    const env = { PATH: process.env.PATH, folder, key, id: await backUp(lab, 'vault', 'incremental') };
    const guide = readFileSync(new URL('../../docs/guide/backup-encryption.md', import.meta.url), 'utf8');
    const unpack = /^folder=.*\n([^`]+\n).*\n.*\n```/m.exec(guide)![1]!;
    execFileSync('sh', ['-ec', unpack + manualCommands().format_2], { cwd: dir, env });
    assert.ok(readFileSync(`${dir}/disk0.raw`).equals(await diskOf(lab, 'web')));
  });

  await t.test('nothing is pruned without the key, even if the mark is lost', async () => {
    await backUp(lab, 'vault', 'incremental');
    const before = readdirSync(folder);
    await skein(lab, 'instance remove -f web');
    await skein(lab, 'backup target remove vault');
    rmSync(`${vault}/_skein-key-check.txt.age`);
    const add = `backup target add vault ${vault} --shared`;
    await refuses(lab, `${add} ${withKey(wrong_key)}`, /decrypts none of the backups/);
    await skein(lab, add);
    await skein(lab, 'backup prune web --target vault --keep-last 1');
    assert.deepEqual(readdirSync(folder), before);
  });
});
