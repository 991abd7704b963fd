/** Lists and extracts files from real file systems, in encrypted backups whose target is on another node. */

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { FileEntry } from '../../../src/drivers/backup-files/types.ts';
import { parser_uid } from '../../../src/drivers/image/unprivileged.ts';
import { findProgram } from '../../../src/drivers/process/program-path.ts';
import { installed } from '../../cluster/installation.ts';
import { cli, cliOk, killAgent, type Lab, waitUntil, withLab } from '../../cluster/support.ts';
import { imagesOf } from '../../long/add-record-guest.ts';
import { skein } from '../support/record-backups.ts';
import { onHost, onWorkstation, type Run } from '../workstation/support.ts';
import { disk_mib, large_file, makeGuestDisks, odd_names } from './guest-disk.ts';

const skip = (await findProgram('guestfish')) === null && 'needs guestfish and libguestfs-xfs';
const slow = { timeout_ms: 300_000 };
const roots = ['/disk0p1', '/vg0:data', '/disk0p2'];

const scratchOf = (lab: Lab): string => join(lab.node('n1').data_dir, 'scratch', 'open-backups');
const copiesOf = (lab: Lab): string[] => fs.globSync(`${scratchOf(lab)}/*`);

const browse = async (lab: Lab, ...args: string[]): Promise<FileEntry[]> =>
  JSON.parse(await cliOk(lab, 'n1', ['backup', 'browse', 'web', ...args, '--json'], slow));

async function extract(lab: Lab, ...args: string[]): Promise<Buffer> {
  await cliOk(lab, 'n1', ['backup', 'extract', 'web', ...args, '-o', 'out', '--force'], slow);
  return fs.readFileSync(join(lab.dir, 'out'));
}

async function assertFails(lab: Lab, line: string, expected: RegExp): Promise<void> {
  const { code, stderr } = await cli(lab, 'n1', ['backup', ...line.split(' ')], slow);
  assert.match(stderr, expected);
  assert.equal(code, 1);
}

/** The /proc directories of the processes that have a copy mounted. */
function parsersOf(lab: Lab): string[] {
  return fs.globSync('/proc/[0-9]*').filter((proc) => {
    try {
      return fs
        .readFileSync(`${proc}/mountinfo`, 'utf8')
        .includes(scratchOf(lab).split('/').slice(-5).join('/'));
    } catch {
      return false;
    }
  });
}

async function backUpBothVersions(lab: Lab): Promise<string> {
  await makeGuestDisks(lab.dir);
  execFileSync('age-keygen', ['-o', join(lab.dir, 'key')], { stdio: 'ignore' });
  const encoding = '--format 2 --compress --encryption-key-file key --key-saved';
  await skein(lab, `backup target add vault ${lab.dir}/vault --node n3 ${encoding}`);
  await skein(
    lab,
    `instance add -t sharedfile -s ${disk_mib} -n n3 --no-install --no-start --no-nics -B memory=128 web`,
  );
  const [image] = await imagesOf(lab, 'n1', 'web');
  for (const version of ['first', 'second']) {
    execFileSync('cp', [join(lab.dir, version), image!]);
    await skein(lab, 'backup create web');
  }
  const { backups } = await lab.node('n1').call('backup.list', {});
  assert.equal(backups.map(({ kind }) => kind).join(), 'full,incremental');
  return backups[0]!.id;
}

test('single files from a backup', { skip }, async (t: TestContext) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const first = await backUpBothVersions(lab);

  await t.test('Ctrl-C leaves neither a copy nor a partial file', async () => {
    const args = [
      '--socket',
      lab.node('n1').socket,
      ...'backup extract web /disk0p1/large -o out'.split(' '),
    ];
    const child = spawn(installed('skein'), args, { cwd: lab.dir, stdio: 'ignore' });
    await waitUntil(() => parsersOf(lab).length > 0, 'the parser');
    child.kill('SIGINT');
    await once(child, 'exit');
    await waitUntil(() => copiesOf(lab).length + parsersOf(lab).length === 0, 'the cleanup');
    assert.deepEqual(fs.globSync(`${lab.dir}/{out,*.partial}`), []);
  });

  await t.test('each backup has its own version on ext4, XFS and NTFS, and is loaded once', async () => {
    const [found] = await Promise.all([browse(lab), browse(lab, first)]);
    const copies = copiesOf(lab);
    assert.equal(
      found.map(({ name, type }) => `${name} ${type}`).join(', '),
      'disk0p1 ext4, disk0p2 ntfs, disk0p3 ext4, vg0:data xfs',
    );
    for (const root of roots) {
      assert.equal(String(await extract(lab, first, `${root}/versión`)), 'first');
      assert.equal(await skein(lab, `backup extract web ${root}/versión -o -`), 'second');
      assert.ok((await extract(lab, `${root}/large`)).equals(large_file));
    }
    assert.match(await skein(lab, 'backup browse web /disk0p2'), /^file +20971643 \S+ \S+ large$/m);
    assert.deepEqual(copiesOf(lab), copies);
  });

  await t.test('odd names are escaped, and can be extracted alone or in a tar archive', async () => {
    const shown = odd_names.map(([, text]) => text);
    assert.deepEqual(
      (await browse(lab, '/disk0p1/odd')).map(({ name }) => name),
      shown,
    );
    for (const name of shown) assert.equal(String(await extract(lab, `/disk0p1/odd/${name}`)), name);
    const input = await extract(lab, '/disk0p1/odd');
    const contents = execFileSync('tar', ['-xO'], { input });
    for (const name of shown) assert.ok(contents.includes(name), name);
  });

  await t.test('errors are clear, and leave the output alone', async () => {
    fs.writeFileSync(join(lab.dir, 'out'), 'mine');
    await assertFails(lab, 'browse web /disk0p3', /file system \/disk0p3 \(ext4\) is damaged/);
    await assertFails(lab, 'browse web /etc', /must begin with a file system of the backup: \/disk0p1/);
    await assertFails(lab, 'extract web /disk0p1/large -o out', /already exists/);
    await assertFails(lab, 'extract web /disk0p1/outside -o out -f', /No such file/);
    await assertFails(lab, 'extract web /disk0p1/fifo -o out -f', /not a readable regular file/);
    assert.equal(fs.readFileSync(join(lab.dir, 'out'), 'utf8'), 'mine');
  });

  await t.test('a workstation gets the same files and errors, if it has the rights', async () => {
    const run = await onWorkstation(lab, 'admin', 'admin');
    for (const path of ['/disk0p1/large', '/disk0p1/versión', '/disk0p1/odd', '/disk0p1/fifo']) {
      const line = `backup extract web ${path} -f -o out`;
      const outcome = async (way: Run) => {
        fs.writeFileSync(join(lab.dir, 'out'), 'mine');
        return { ...(await way(line)), data: hash('sha256', fs.readFileSync(join(lab.dir, 'out'))) };
      };
      assert.deepEqual(await outcome(run), await outcome(onHost(lab)));
    }
    assert.deepEqual(
      await run('backup browse web /disk0p1'),
      await onHost(lab)('backup browse web /disk0p1'),
    );
    const reader = await onWorkstation(lab, 'reader', 'read-only');
    assert.match((await reader('backup extract web /disk0p1/large -o -')).err, /permission denied/);
  });

  await t.test('the parser has no privileges, no network and no keys', () => {
    const read = (proc: string, file: string): string => fs.readFileSync(join(proc, file), 'utf8');
    for (const dir of [lab.node('n1').data_dir, scratchOf(lab)])
      assert.equal(fs.statSync(dir).mode & 0o077, 0, dir);
    const parsers = parsersOf(lab);
    assert.equal(parsers.filter((proc) => read(proc, 'comm').startsWith('qemu')).length, 2);
    for (const proc of parsers) {
      assert.match(
        read(proc, 'status'),
        new RegExp(`Uid:(\t${parser_uid}){4}.*CapEff:\t0+\n.*NoNewPrivs:\t1`, 's'),
      );
      assert.doesNotMatch(read(proc, 'net/fib_trie'), /\d/);
    }
  });

  await t.test('the audit trail has the path', async () => {
    assert.match(await skein(lab, 'audit --json'), /backup\.extract.*\/vg0:data\/large/s);
  });

  await t.test('a killed agent leaves nothing behind', async () => {
    await killAgent(lab, 'n1');
    await waitUntil(() => copiesOf(lab).length + parsersOf(lab).length === 0, 'the cleanup');
  });

  await t.test('a damaged backup is not opened', async () => {
    const file = fs.openSync(`${lab.dir}/vault/web/${first}.disk0.qcow2.zst.age`, 'r+');
    fs.writeSync(file, 'damage', 10 << 20);
    fs.closeSync(file);
    await waitUntil(async () => (await cli(lab, 'n1', ['backup', 'list'])).code === 0, 'the new agent');
    await assertFails(lab, `browse web ${first}`, /disk0\.qcow2.*it is damaged/);
    await waitUntil(() => copiesOf(lab).length === 0, 'the cleanup');
  });
});
