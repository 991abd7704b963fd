/**
 * The answers of fake nodes in tests to the remote calls (verbs) that access backup storage. Every instance
 * has one backup.
 */

import type { backup_verbs } from '../verbs/backup-verbs.ts';
import type { NodeVerbs } from '../verbs/node-verbs.ts';

export type BackupVerb = keyof typeof backup_verbs;

export const fake_backup_id = '20260301T021500Z-4f9a1c';

const created = {
  id: fake_backup_id,
  time: 1,
  kind: 'full',
  size_bytes: 1 << 20,
  full_reason: 'it is the first',
} as const;

export function fakeBackupAnswer(verb: BackupVerb, name: string, owner = 'gone'): unknown {
  const answers: { readonly [V in BackupVerb]: NodeVerbs[V]['result'] } = {
    'backup.probe': null,
    'backup.config': { id: fake_backup_id, pruned: 0 },
    'backup.take-over': null,
    'backup.list': [
      {
        ...created,
        instance: name,
        instance_uuid: owner,
        consistency: 'crash',
        problem: null,
        verified: null,
      },
    ],
    'backup.find': {
      id: fake_backup_id,
      same_cluster: true,
      owner,
      settings: {
        version: 1,
        name,
        time: 1,
        disk_template: 'sharedfile',
        os: 'noop',
        hypervisor: 'fake',
        hvparams: {},
        beparams: {},
        osparams: { 'os-image': '/srv/base.raw' },
        tags: [],
        nics: [],
        disks: [{ uuid: 'image-1', size: 64, mode: 'rw', name: null }],
      },
    },
    'backup.create': created,
    'backup.verify': { not_recorded: null },
    'backup.load': null,
    'backup.await-boot': { not_recorded: null },
    'backup.delete': { freed_bytes: 1 << 20 },
  };
  return answers[verb];
}
