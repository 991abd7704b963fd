/**
 * Pins the definitions that hosts of different releases must agree on. New tables and commands need no change
 * here.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import type { Change, State } from './api.ts';
import type { Command } from './commands.ts';
import type { TableName } from './model.ts';
import { applyCommand } from './store/apply.ts';
import type { Draft } from './store/draft.ts';
import { createState } from './store/state.ts';
import {
  accept,
  cluster,
  group,
  init,
  instanceAdd,
  node,
  now,
  refuses,
  running,
  stateWith,
  three_nodes,
} from './testing/fixtures.ts';

const words = (text: string): string[] => text.split(/\s+/);
const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: now,
  changes: { feature_level },
});

const command_levels = {
  1: `cluster-destroy cluster-recover cluster-set disk-grow disks-set filter-remove filter-set group-add
    group-remove group-set ha-arm ha-disarm instance-add instance-disks instance-nics instance-owner
    instance-remove instance-rename instance-set instances-released job-archive job-cancel job-end
    job-hold job-priority job-start job-submit migration-begin migration-end mirror-alone mirror-copy-gone
    mirror-even mirror-failed mirror-in-sync mirror-secondary node-ailing node-armed node-boot node-health
    node-hooks node-join node-power-off node-remove node-renew node-seen node-set node-watchdog node-word
    node-word-drop op-end op-log op-start queue-drain step-begin step-end tags token-add token-revoke`,
  2: `api-token-add api-token-remove disk-remove job-unlock jobs-wait network-add network-connect
    network-disconnect network-remove network-set nodes-noted`,
  3: `alert-target-add alert-target-remove alerts-change alerts-delivered backup-failed backup-schedule-due
    backup-schedule-put backup-schedule-remove backup-succeeded backup-target-add backup-target-remove
    devices-release devices-retire image-add image-remove instance-overwrite node-ballooned node-cpus
    session-add session-remove snapshot-add snapshot-copy snapshot-ready snapshot-remove user-add
    user-remove user-set`,
  4: `acme-disable acme-enable acme-order-begin acme-order-failed acme-order-succeeded acme-renew
    alert-target-set backup-target-set external-check external-login
    realm-add realm-grant realm-remove realm-revoke realm-set
    instance-project project-add project-grant project-remove project-set quota-hold running-size-release`,
};

test('each command keeps its feature level', () => {
  const draft = { cluster: () => ({ feature_level: 0 }) } as Draft;
  for (const [level, types] of Object.entries(command_levels))
    for (const type of words(types))
      assert.throws(
        () => applyCommand(draft, { type } as Command),
        RegExp(`${type} needs feature level ${level},`),
      );
});

test('a batch needs no cluster, and has null for a command without a result', () => {
  const batch: Command = { type: 'batch', time: now, commands: [init, toLevel(1)] };
  assert.deepEqual(accept(createState(), batch), [cluster.uuid, null]);
});

test('the tables keep their order, and only the first ones are hashed while they are empty', () => {
  const order = words(`cluster groups nodes instances disks jobs steps tokens filters requests meta networks
    api_tokens users sessions snapshots images backup_targets backup_status backup_schedules failovers
    alert_targets alerts`);
  assert.deepEqual(Object.keys(createState().tableHashes()).slice(0, order.length), order);
  const hashed = words('cluster groups nodes instances disks jobs steps tokens requests meta');
  assert.equal(
    createState().hash(),
    hash('sha256', hashed.map((name) => `${name}=${'0'.repeat(64)};`).join('')),
  );
});

test('a sample state keeps its hash', () => {
  const state = stateWith(...three_nodes, toLevel(4), instanceAdd('web', 'file'), ...running);
  assert.equal(state.hash(), '51442976eb5311eff7b33a6fb09617a5a536e4d5964593f7a0e49c885f63ce6b');
});

type Row = readonly [level: number, table: TableName, fields: object, what?: string];

const { instance, disks } = instanceAdd('web', 'file');
const mirror = { nodes: [], in_sync: [] };
const plain: Partial<Record<TableName, object>> = {
  groups: group,
  nodes: node,
  instances: { ...instance, owner: { node: node.uuid } },
  disks: { ...disks[0], mirror },
  networks: { network6: null },
  api_tokens: { rights: [] },
  users: { rights: ['*:read'] },
  snapshots: { copies: {} },
  images: { name: '0' },
};

/** A cluster with one object for each row. The objects have only the fields that a downgrade reads. */
function stateOf(rows: readonly Row[]): State {
  const own = { ...cluster };
  const entries = rows.flatMap(([, table, fields], at) => {
    const key = String(at);
    if (table !== 'cluster') return { table, key, value: { ...plain[table], uuid: key, id: key, ...fields } };
    Object.assign(own, fields);
    return [];
  });
  const state = createState();
  state.load(1, [{ table: 'cluster', key: 'cluster', value: own }, ...entries] as Change[]);
  return state;
}

const obstacles: readonly Row[] = [
  [4, 'disks', { mirror: { ...mirror, kept: [] } }, 'kept replicas; wait until'],
  [3, 'instances', { name: 'a_b' }, 'underscores in instance names; change them'],
  [3, 'api_tokens', { rights: ['instance:console'] }, 'API tokens with the right instance:console; change'],
  [3, 'networks', { network6: '2001:db8::/64', gateway6: 'fe80::1' }, 'link-local IPv6 gateways; change'],
  [3, 'groups', { diskparams: { file: { 'read-iops': 1 } } }, 'I/O limits in disk parameters; change'],
  [3, 'nodes', { ndparams: { balloon_reserve: 1 } }, 'the node parameters auto_balloon and'],
  [3, 'groups', { networks: { lan: { rate_in: 1 } } }, 'the NIC parameters rate_in and rate_out; change'],
  [3, 'groups', { tags: ['skein:cpu:exclusive'] }, 'tags for exclusive resources on node groups; change'],
  [3, 'instances', { hvparams: { cpu_type: 'common' } }, 'cpu_type=common; change it'],
  [3, 'instances', { hypervisor: 'kvm', hvparams: { uefi: true } }, 'hypervisor parameter uefi; remove it'],
  [3, 'cluster', { volume_group_name: 'vg' }, 'the cluster parameter volume_group_name; reset it'],
  [2, 'networks', {}, 'networks; remove them first'],
  [3, 'alert_targets', {}, 'alert targets;'],
  [2, 'api_tokens', {}, 'API tokens;'],
  [3, 'backup_schedules', {}, 'backup schedules;'],
  [3, 'backup_targets', {}, 'backup targets;'],
  [3, 'users', { rights: ['*:read'] }, 'users;'],
  [3, 'images', {}, 'images;'],
  [2, 'disks', { detached: {} }, 'detached disks; remove'],
  [2, 'instances', { forthcoming: true }, 'forthcoming instances; remove'],
  [2, 'cluster', { rapi_pem: 'sealed' }, 'custom API certificates'],
  [3, 'instances', { retired: { nics: [] } }, 'disk or NIC changes that wait'],
  [3, 'snapshots', {}, 'snapshots;'],
  [3, 'instances', { overwritten_by: '' }, 'instances with an unfinished rollback or restore; remove'],
  [3, 'disks', { params: {} }, 'disks with their own parameters; remove'],
  [3, 'disks', { role: 'tpm' }, 'state disks for UEFI variables or a TPM; remove'],
];

test('each obstacle to a downgrade keeps its level and its place in the order of refusals', () => {
  for (const [at, row] of obstacles.entries()) {
    const [level, , , what] = row;
    refuses(stateOf(obstacles.slice(at)), toLevel(level - 1), 'in-use', RegExp(`does not support ${what}`));
    refuses(stateOf(obstacles.slice(at)), toLevel(1), 'in-use', RegExp(`level 1 does not support ${what}`));
    accept(stateOf([row]), toLevel(level));
  }
});

test('the backup schedules and backup limits of projects block a downgrade', () => {
  refuses(
    stateOf([[5, 'backup_schedules', { project: 'shop' }]]),
    toLevel(4),
    'in-use',
    /schedules of projects/,
  );
  refuses(stateOf([[5, 'projects', { backup_limits: {} }]]), toLevel(4), 'in-use', /limits on backups/);
});

const forgotten: readonly Row[] = [
  [7, 'images', { former_uuids: ['old'] }],
  [6, 'nodes', { machine: { id: '', boot_id: 'b' } }],
  [5, 'snapshots', { log_index: 7 }],
  [4, 'snapshots', { one_instant: true }],
  [4, 'disks', { mirror: { ...mirror, activated: true } }],
  [4, 'instances', { original_uuid: 'old' }],
  [4, 'instances', { former_names: ['old'] }],
  [3, 'failovers', {}],
  [3, 'sessions', {}],
  [3, 'nodes', { cpu_support: [] }],
  [3, 'nodes', { ballooned: {} }],
  [2, 'nodes', { noted: {} }],
];

test('a downgrade drops the fields and objects that nobody can be asked to remove', () => {
  for (const row of forgotten) {
    const [level, table] = row;
    const state = stateOf([row]);
    accept(state, toLevel(level));
    assert.deepEqual(state.list(table), stateOf([row]).list(table));
    accept(state, toLevel(level - 1));
    assert.deepEqual(state.list(table), table in plain ? stateOf([[level, table, {}]]).list(table) : []);
  }
});
