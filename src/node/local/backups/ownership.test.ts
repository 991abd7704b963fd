import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type BackupTarget, duplicatesOf } from '../../../config/backups/backups.ts';
import { backup_store_driver } from '../../../drivers/backup-store/store-driver.ts';
import { createRealEnv } from '../../../runtime/real-env.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { diskFileName, manifestName, newBackupId } from './manifest.ts';
import { probeTarget } from './probe.ts';
import { findBackup } from './restore.ts';
import { openSeries } from './series.ts';
import { claimTarget, takeOverTarget } from './target-owner.ts';
import { deleteBackups, listBackups } from './upkeep.ts';

const ctx = { signal: new AbortController().signal } as ActionContext;
const series = { target: 'vault', name: 'web' };
const start_s = 1_772_331_300;
const id = (n: number): string => newBackupId(start_s + n, 'abcdef');

const targetAt = (name: string, location: string): BackupTarget => ({
  name,
  kind: 'shared',
  location,
  node: null,
  timeout_s: 60,
  ctime: 1,
});

const env = createRealEnv('test', 'error');

function clusterWith(uuid: string, ...targets: BackupTarget[]): ActionWorld {
  const cluster = { uuid, cluster_name: uuid, feature_level: 4 };
  const get = (table: string, key: string) =>
    table === 'cluster' ? cluster : targets.find(({ name }) => name === key);
  return {
    state: { get, list: () => targets },
    mayStart: () => null,
    drivers: { backup_stores: backup_store_driver },
    env: { ...env, uuid: randomUUID, wall_s: () => start_s + 100 },
  } as unknown as ActionWorld;
}

const add = (world: ActionWorld, target: BackupTarget) =>
  probeTarget(world, { target, mode: 'create', token: randomUUID() }, ctx);
const claim = async (world: ActionWorld) => claimTarget(world, await openSeries(world, series, ctx));

async function newVault(t: TestContext): Promise<BackupTarget> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-ownership-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const vault = targetAt('vault', join(dir, 'vault'));
  await add(clusterWith('first'), vault);
  mkdirSync(join(vault.location, 'web'));
  return vault;
}

function writeBackup({ location }: BackupTarget, n: number, origin: object): void {
  const [time, name] = [start_s + n, diskFileName(id(n), 0)];
  const instance = {
    version: 1,
    name: 'web',
    time,
    disk_template: 'file',
    os: '',
    hypervisor: 'kvm',
    hvparams: {},
    beparams: {},
    osparams: {},
    tags: [],
    nics: [],
    disks: [{ uuid: 'd', size: 1, mode: 'rw', name: null }],
  };
  const manifest = {
    format: 'skein-backup-1',
    id: id(n),
    time,
    full_reason: 'it is the first',
    consistency: 'crash',
    cluster_uuid: 'first',
    instance_uuid: 'a',
    instance,
    ...origin,
    chains: [[{ name, size_bytes: 4, sha256: '0'.repeat(64) }]],
  };
  writeFileSync(join(location, 'web', name), 'data');
  writeFileSync(join(location, 'web', manifestName(id(n))), JSON.stringify(manifest));
}

const filesIn = ({ location }: BackupTarget): readonly string[] =>
  readdirSync(location, { recursive: true, encoding: 'utf8' }).sort();

test('a job finds and deletes only the backups of its own instance', async (t) => {
  const vault = await newVault(t);
  const world = clusterWith('first', vault);
  writeBackup(vault, 1, {});
  writeBackup(vault, 2, { instance_uuid: 'a-again', original_uuid: 'a' });
  writeBackup(vault, 3, { instance_uuid: 'b' });
  const find = async (owner: string, wanted: string | null) =>
    (await findBackup(world, { ...series, owner, id: wanted }, ctx)).id;
  assert.deepEqual(
    [await find('a', null), await find('a', id(1)), await find('b', null)],
    [id(2), id(1), id(3)],
  );
  await assert.rejects(find('b', id(1)), /belongs to another instance/);
  await assert.rejects(find('c', null), /belongs to another instance/);
  const before = filesIn(vault);
  await assert.rejects(
    deleteBackups(world, { ...series, owner: 'b', ids: [id(3), id(2)] }, ctx),
    /another instance/,
  );
  assert.deepEqual(filesIn(vault), before);
});

test("a member's job finds only the backups of its project, and takes the others for missing", async (t) => {
  const vault = await newVault(t);
  const world = clusterWith('first', vault);
  const own = { ...series, project: 'shop' };
  writeBackup(vault, 1, { project: 'shop' });
  assert.equal((await findBackup(world, { ...own, id: null }, ctx)).left_project, undefined);
  writeBackup(vault, 2, {});
  writeBackup(vault, 3, { project: 'blog' });
  assert.deepEqual(
    (await listBackups(world, own, ctx)).map((entry) => entry.id),
    [id(1)],
  );
  assert.partialDeepStrictEqual(await findBackup(world, { ...own, id: null }, ctx), {
    id: id(1),
    left_project: true,
  });
  for (const n of [2, 3, 4])
    await assert.rejects(findBackup(world, { ...own, id: id(n) }, ctx), /the target has no backup/);
});

test('pruning keeps the last good backup if the newer one was damaged after the listing', async (t) => {
  const vault = await newVault(t);
  for (const n of [1, 2]) writeBackup(vault, n, {});
  writeBackup(vault, 3, { instance_uuid: 'b' });
  rmSync(join(vault.location, 'web', diskFileName(id(2), 0)));
  const before = filesIn(vault);
  const { skipped } = await deleteBackups(
    clusterWith('first', vault),
    { ...series, pruning: true, ids: [id(1)] },
    ctx,
  );
  assert.match(skipped ?? '', /no good backup/);
  assert.deepEqual(filesIn(vault), before);
});

test('other clusters only read a target until they take it over', async (t) => {
  const vault = await newVault(t);
  const [first, second] = [clusterWith('first', vault), clusterWith('second', vault)];
  writeBackup(vault, 1, {});
  const remove = (world: ActionWorld) => deleteBackups(world, { ...series, ids: [id(1)] }, ctx);
  const unowned = filesIn(vault);
  assert.equal(await add(clusterWith('second'), vault), null);
  await findBackup(second, { ...series, id: null }, ctx);
  await assert.rejects(remove(second), /used by another cluster/);
  assert.deepEqual(filesIn(vault), unowned);

  await Promise.all([claim(first), claim(first), claim(first)]);
  assert.match((await add(clusterWith('second'), vault))?.read_only ?? '', /take-over vault/);
  await assert.rejects(claim(second), /used by another cluster/);
  await takeOverTarget(second, { target: 'vault' }, ctx);
  await assert.rejects(claim(first), /used by another cluster/);
  await assert.rejects(remove(first), /used by another cluster/);
  assert.ok((await remove(second)).freed_bytes > 0);
});

test('a claim that collides with that of another backup gives it time to finish', async (t) => {
  const world = clusterWith('first', await newVault(t));
  const opened = await openSeries(world, series, ctx);
  const store = { ...opened.store, writeText: () => Promise.reject(new Error('the draft exists')) };
  const after = (_delay_ms, wake) => {
    void claim(world).then(wake);
    return () => undefined;
  };
  await assert.doesNotReject(claimTarget({ ...world, env: { ...world.env, after } }, { ...opened, store }));
});

test('at most one of two simultaneous claims succeeds', async (t) => {
  const vault = await newVault(t);
  const ends = await Promise.allSettled(['first', 'second'].map((uuid) => claim(clusterWith(uuid, vault))));
  assert.ok(ends.some(({ status }) => status === 'rejected'));
});

test('a link to a target is a duplicate and is not pruned, but a copy is a target of its own', async (t) => {
  const vault = await newVault(t);
  for (const n of [1, 2]) writeBackup(vault, n, {});
  const [link, copy] = [
    targetAt('link', `${vault.location}-link`),
    targetAt('copy', `${vault.location}-copy`),
  ];
  symlinkSync(vault.location, link.location);
  cpSync(vault.location, copy.location, { recursive: true });
  const before = filesIn(vault);
  await assert.rejects(add(clusterWith('first', vault), link), /vault already has this location/);
  assert.equal(await add(clusterWith('first', vault), copy), null);
  const prune = (other: BackupTarget) =>
    deleteBackups(clusterWith('first', vault, other), { ...series, pruning: true, ids: [id(1)] }, ctx);
  assert.match((await prune(link)).skipped ?? '', /vault and link have the same location/);
  assert.deepEqual(filesIn(vault), before);
  assert.deepEqual(await prune(copy), { freed_bytes: 4 });
});

test('locations are compared across kinds of directories and spellings of a URL', () => {
  const place = (name: string, kind: BackupTarget['kind'], location: string, node: string | null = null) => ({
    name,
    kind,
    location,
    node,
  });
  const all = [
    place('on-n1', 'local', '/srv', 'n1'),
    place('on-n2', 'local', '/srv', 'n2'),
    place('far', 's3', 'https://s3.example.org/bucket'),
  ];
  assert.deepEqual(duplicatesOf(all[0]!, all), []);
  assert.deepEqual(duplicatesOf(place('new', 'shared', '/srv'), all), ['on-n1', 'on-n2']);
  assert.deepEqual(duplicatesOf(place('new', 's3', 'https://S3.example.org:443/bucket'), all), ['far']);
  assert.deepEqual(duplicatesOf(place('new', 's3', 'https://s3.example.org/bucket/b'), all), []);
});

test("pruning keeps a project's last good backup, although the instance has one in another project", async (t) => {
  const vault = await newVault(t);
  for (const n of [1, 2]) writeBackup(vault, n, { project: 'shop' });
  writeBackup(vault, 3, { project: 'blog' });
  rmSync(join(vault.location, 'web', diskFileName(id(2), 0)));
  const before = filesIn(vault);
  await deleteBackups(clusterWith('first', vault), { ...series, pruning: true, ids: [id(1)] }, ctx);
  assert.deepEqual(filesIn(vault), before);
});

test('pruning never deletes the newest backup, whichever leader has chosen it', async (t) => {
  const vault = await newVault(t);
  writeBackup(vault, 2, { position: { sequence: 1 } });
  writeBackup(vault, 1, { position: { sequence: 2 } });
  const prune = { ...series, pruning: true, ids: [id(1)] } as const;
  assert.match((await deleteBackups(clusterWith('first', vault), prune, ctx)).skipped ?? '', /newest good/);
});

test('a node that may have lost its lock removes no files of a running backup, whatever its clock says', async (t) => {
  const vault = await newVault(t);
  writeBackup(vault, 1, {});
  writeFileSync(join(vault.location, 'web', diskFileName(id(2), 0)), 'unfinished');
  const world = clusterWith('first', vault);
  const env = { ...world.env, after: (_ms: number, fn: () => void) => void setImmediate(fn) };
  const cut_off = { ...world, env, mayStart: () => 'it has no lease' } as unknown as ActionWorld;
  await deleteBackups(cut_off, { ...series, ids: [id(1)] }, ctx);
  assert.ok(filesIn(vault).includes(join('web', diskFileName(id(2), 0))));
});

test('retention does not delete the last good backup for a doubtful one, but the user may', async (t) => {
  const vault = await newVault(t);
  const world = clusterWith('first', vault);
  await claim(world);
  for (const [n, doubt] of [null, 'differs', 'differs'].entries()) writeBackup(vault, n, { doubt });
  const remove = (n: number, more: object) => deleteBackups(world, { ...series, ids: [id(n)], ...more }, ctx);
  assert.match(String((await remove(0, { pruning: true })).skipped), /no good backup/);
  assert.equal((await remove(1, { pruning: true })).skipped, undefined);
  assert.equal((await findBackup(world, { ...series, id: null }, ctx)).doubt, 'differs');
  await remove(0, {});
  assert.deepEqual(
    (await listBackups(world, series, ctx)).map((entry) => entry.id),
    [id(2)],
  );
});
