/**
 * Test scenarios for jobs on backups and their storage locations (targets). resume.test.ts interrupts each of
 * them at every step.
 */
import assert from 'node:assert/strict';
import { backupStatusKey } from '../../config/backups/backups.ts';
import { fake_backup_id } from './fake-backups.ts';
import type { FakeWorld } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

export function addVault(w: FakeWorld): void {
  const target = {
    name: 'vault',
    kind: 'shared',
    location: '/srv/vault',
    node: null,
    timeout_s: 120,
  } as const;
  w.apply({ type: 'backup-target-add', time: 1, target });
}

const withWeb = (up: boolean) => (w: FakeWorld) => {
  addVault(w);
  w.addInstance('web', { up });
};
const names = (w: FakeWorld) =>
  w.state
    .list('instances')
    .map(({ name }) => name)
    .sort();
const verbs = (w: FakeWorld) =>
  [...new Set(w.calls.map(({ verb }) => verb))].filter((verb) => verb.startsWith('backup.'));
const of_web = { instance_name: 'web', target: 'vault' };

export const backup_scenarios: readonly Scenario[] = [
  {
    name: 'add a backup target',
    op: { OP_ID: 'OP_BACKUP_TARGET_ADD', target: 'vault', kind: 'shared', location: '/srv/vault' },
    check(w) {
      assert.equal(w.state.get('backup_targets', 'vault')?.location, '/srv/vault');
      assert.equal(new Set(w.calls.map(({ node }) => node)).size, 3);
    },
  },
  {
    name: 'change the key of a backup target',
    op: {
      OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS',
      target: 'far',
      access_key: 'new',
      s3_key_secret: 'sealed-new',
    },
    prepare(w) {
      const s3 = { region: 'eu', access_key: 'old', secret_key: 'sealed-old' };
      const place = {
        name: 'far',
        kind: 's3',
        location: 'https://s3.example.org/backups',
        node: null,
      } as const;
      w.apply({ type: 'backup-target-add', time: 1, target: { ...place, s3, timeout_s: 60 } });
    },
    check(w) {
      const { s3, timeout_s } = w.state.get('backup_targets', 'far')!;
      assert.deepEqual([s3, timeout_s], [{ region: 'eu', access_key: 'new', secret_key: 'sealed-new' }, 60]);
      assert.deepEqual(verbs(w), ['backup.probe']);
    },
  },
  {
    name: 'back up the configuration',
    op: { OP_ID: 'OP_BACKUP_CONFIG', target: 'vault' },
    prepare(w) {
      addVault(w);
      w.apply({
        type: 'backup-target-set',
        time: 1,
        name: 'vault',
        changes: { timeout_s: 120, encryption_key: 'sealed' },
      });
      w.apply({ type: 'config-backup-set', time: 1, name: 'vault', enabled: true });
    },
    check: (w) => assert.deepEqual(verbs(w), ['backup.config']),
  },
  {
    name: 'encrypt a backup target',
    op: {
      OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS',
      target: 'nas',
      encryption_key_secret: 'sealed',
      key_saved: true,
    },
    prepare(w) {
      const target = {
        name: 'nas',
        kind: 'shared',
        location: '/mnt/nas',
        node: null,
        timeout_s: 60,
      } as const;
      w.apply({ type: 'backup-target-add', time: 1, target });
    },
    check(w) {
      assert.equal(w.state.get('backup_targets', 'nas')?.encryption_key, 'sealed');
    },
  },
  {
    name: 'take over a backup target',
    op: { OP_ID: 'OP_BACKUP_TARGET_TAKE_OVER', target: 'vault' },
    prepare: addVault,
    check: (w) => assert.deepEqual(verbs(w), ['backup.take-over']),
  },
  {
    name: 'remove a backup target',
    op: { OP_ID: 'OP_BACKUP_TARGET_REMOVE', target: 'vault' },
    prepare: addVault,
    check: (w) => assert.equal(w.state.count('backup_targets'), 0),
  },
  {
    name: 'back up to a target',
    op: { OP_ID: 'OP_BACKUP_CREATE', ...of_web },
    prepare: withWeb(true),
    check(w) {
      const status = w.state.get(
        'backup_status',
        backupStatusKey(w.state.list('instances')[0]!.uuid, 'vault'),
      );
      assert.deepEqual([status?.success?.id, status?.failure], [fake_backup_id, null]);
    },
  },
  {
    name: 'delete a backup',
    op: { OP_ID: 'OP_BACKUP_DELETE', ...of_web, ids: [fake_backup_id] },
    prepare: addVault,
    check: (w) => assert.deepEqual(verbs(w), ['backup.list', 'backup.delete']),
  },
  {
    name: 'restore a backup in place',
    op: { OP_ID: 'OP_BACKUP_RESTORE', ...of_web },
    prepare: withWeb(false),
    check(w) {
      assert.deepEqual(verbs(w), ['backup.find', 'backup.verify', 'backup.load']);
      assert.equal(w.state.list('instances')[0]!.overwritten_by, undefined);
    },
  },
  {
    name: 'restore a backup under a new name',
    op: { OP_ID: 'OP_BACKUP_RESTORE', ...of_web, new_name: 'copy', pnode: 'n2' },
    prepare: withWeb(true),
    check: (w) =>
      assert.deepEqual(
        [names(w), verbs(w)],
        [
          ['copy', 'web'],
          ['backup.find', 'backup.load'],
        ],
      ),
  },
  {
    name: 'boot a backup',
    op: { OP_ID: 'OP_BACKUP_VERIFY', ...of_web, boot: true, pnode: 'n2' },
    prepare: withWeb(true),
    check: (w) => assert.deepEqual([names(w), verbs(w).at(-1)], [['web'], 'backup.await-boot']),
  },
];
