import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { State } from '../../../../config/api.ts';
import type { Command } from '../../../../config/commands.ts';
import { default_site_settings } from '../../../../config/sites/apply-site.ts';
import { table_names } from '../../../../config/tables.ts';
import { init, stateWith, now as time } from '../../../../config/testing/fixtures.ts';
import { bob, projectAdd, require_login } from '../../../../config/testing/projects.ts';
import { documentOf, other_tables, parseDocument, saved_tables } from './document.ts';
import { chooseBackup } from './methods.ts';
import { rebuild } from './rebuild/rebuild.ts';
import { remainingWork } from './rebuild/remaining.ts';
import { convertSecrets } from './secrets.ts';

/** This file represents the configuration backups that users already have, so it must never be changed. */
const saved = parseDocument(readFileSync(new URL('testing/version-1.json', import.meta.url), 'utf8'));

const vault = {
  name: 'vault',
  kind: 'shared',
  location: '/srv/vault',
  node: null,
  timeout_s: 120,
  encryption_key: 'SECRET-age',
} as const;
const newCluster = (...more: Command[]): State =>
  stateWith(
    init,
    { type: 'cluster-set', time, changes: { feature_level: 4, master_ip: '192.0.2.1' } },
    { type: 'backup-target-add', time, target: vault },
    ...more,
  );
const steps = (state: State) => rebuild({ saved, state, target: 'vault', time });
const run = (state: State, result: string): string[] =>
  [...steps(state)].flatMap(({ outcome }) => (outcome.result === result ? outcome.name : []));
const comparable = (value: object): unknown =>
  JSON.parse(JSON.stringify(value), (key, each) => (key === 'serial_no' ? undefined : each));

test('each table is either saved or left out for a reason', () => {
  assert.deepEqual([...saved_tables, ...Object.keys(other_tables)].sort(), table_names.toSorted());
});

test('version 1 is rebuilt completely, with paused schedules, wherever it is interrupted', () => {
  const expected = {
    ...saved,
    backup_schedules: saved.backup_schedules.map((each) => ({ ...each, paused: true })),
  };
  for (let done = [...steps(newCluster())].length; done >= 0; done--) {
    const state = newCluster();
    const interrupted = steps(state)[Symbol.iterator]();
    for (let at = 0; at < done; at++) interrupted.next();
    assert.deepEqual(run(state, 'skipped'), []);
    assert.deepEqual(comparable(documentOf(state, 'vault', time)), comparable(expected));
    assert.deepEqual(run(state, 'restored'), []);
  }
});

test('an existing object with the same name is kept, and gets no grants from the backup', () => {
  const state = newCluster(
    bob,
    { type: 'cluster-set', time, changes: { audit_days: 7 } },
    { type: 'backup-target-add', time, target: { ...vault, name: 'far', location: '/srv/other' } },
    ...['base', 'db'].map(
      (name): Command => ({
        type: 'security-group-add',
        time,
        group: { uuid: name, name, description: '', allow: [], drop: [] },
      }),
    ),
  );
  assert.equal(run(state, 'skipped').join(' '), 'audit_days app base db lan far bob deploy nightly');
  const { grants, networks, backup_targets } = state.get('projects', 'shop')!;
  assert.deepEqual(
    [grants, networks, backup_targets],
    [[{ member: 'group:corp:dev', role: 'viewer' }], [], []],
  );
  assert.deepEqual(run(newCluster(require_login, projectAdd('shop')), 'skipped'), ['shop', 'web', 'deploy']);
});

test('every secret is converted, and nothing else', async () => {
  const converted = await convertSecrets(saved, async (secret) => `sealed ${secret}`);
  assert.deepEqual(converted, JSON.parse(JSON.stringify(saved).replaceAll('SECRET-', 'sealed SECRET-')));
});

test('a later version and other texts are refused without being quoted', () => {
  assert.throws(() => parseDocument(JSON.stringify({ ...saved, version: 2 })), /install a newer release/);
  for (const text of ['', 'null', '{"secret', '{"version":1}'])
    assert.throws(() => parseDocument(text), { message: 'the file is not a configuration backup' });
});

test('the default backup is the newest of the only other cluster', () => {
  const backups = ['lost', 'lost', 'new', 'third'].map((cluster_uuid, at) => ({
    id: String(at),
    time: at,
    size_bytes: 1,
    cluster_uuid,
    this_cluster: cluster_uuid === 'new',
  }));
  assert.equal(chooseBackup(backups.slice(0, 3), 'vault').id, '1');
  assert.throws(() => chooseBackup(backups, 'vault'), /several clusters/);
  assert.equal(chooseBackup(backups, 'vault', '0').id, '0');
});

test('a project whose quota has been used is rebuilt', () => {
  const state = newCluster();
  const projects = saved.projects.map((each) => ({ ...each, holds: [] }));
  Array.from(rebuild({ saved: { ...saved, projects }, state, target: 'vault', time }));
  assert.ok(state.get('projects', 'shop'));
});

const level_7: Command = { type: 'cluster-set', time, changes: { feature_level: 7 } };

function addDevicePool(state: State, name: string, address: string, is_tied = false): void {
  const functions = [{ address, id: '10de:27b8' }];
  const members = [{ uuid: address, node: state.list('nodes')[0]!.uuid, address, functions, model: 'L4' }];
  const pool = { uuid: name, name, kind: 'pci', is_tied, members } as const;
  assert.ok(state.apply(state.index + 1, { type: 'device-pool-add', time, pool }).ok);
}

test('a project keeps its members without its device pools, and the administrator is told of those', () => {
  const lost = newCluster(level_7);
  addDevicePool(lost, 'l4', '0000:41:00.0');
  addDevicePool(lost, 'nvme', '0000:02:00.0', true);
  const { device_pools, nodes } = parseDocument(JSON.stringify(documentOf(lost, 'vault', time)));
  const projects = saved.projects.map((each) => ({ ...each, device_pools: { l4: 2, nvme: null } }));
  function rebuilt(state: State) {
    const context = { saved: { ...saved, projects, device_pools }, state, target: 'vault', time };
    const { outcome } = [...rebuild(context)].find((step) => step.outcome.name === 'shop')!;
    assert.deepEqual(state.get('projects', 'shop')?.grants, saved.projects[0]!.grants);
    const work = remainingWork(context, false).filter((line) => line.includes('device'));
    return [outcome.note, state.get('projects', 'shop')!.device_pools, ...work];
  }
  const add = 'Add these device pools again (skein device pool add). The lost ones had';
  const grant = 'Grant these device pools again (skein project modify --device-pools)';
  const node = nodes[0]!.name;
  assert.deepEqual(rebuilt(newCluster()), [
    'it lacks device pool l4, device pool nvme',
    undefined,
    `${add}: l4 (interchangeable; L4 at ${node}:0000:41:00.0), nvme (tied; L4 at ${node}:0000:02:00.0)`,
    `${grant}: l4=2 to shop, nvme to shop`,
  ]);
  const prepared = newCluster(level_7);
  addDevicePool(prepared, 'l4', '0000:81:00.0');
  assert.deepEqual(rebuilt(prepared), [
    'it lacks device pool nvme',
    { l4: 2 },
    `${add}: nvme (tied; L4 at ${node}:0000:02:00.0)`,
    `${grant}: nvme to shop`,
  ]);
});

test('the target of a site is not saved', () => {
  const target = {
    name: 'site-dr',
    kind: 'shared',
    location: '/srv/dr',
    node: null,
    timeout_s: 120,
  } as const;
  const settings = { ...default_site_settings, target: target.name };
  const state = newCluster(
    { type: 'backup-target-add', time, target },
    { type: 'site-add', time, name: 'dr', key: 'key', settings, token_expires: null },
  );
  assert.deepEqual(
    documentOf(state, 'vault', time).backup_targets.map(({ name }) => name),
    ['vault'],
  );
});
