/** The route that lists backups. Backups are made, verified, restored and deleted by submitting opcodes. */

import { backup_target_kinds } from '../../../../config/backups/backups.ts';
import { doubt_kinds } from '../../../../config/copies/doubt-marks.ts';
import type { ApiMethods } from '../../api/api-types.ts';
import { having, listOf, text } from '../answer-schema.ts';
import { get, type Resource } from '../resource.ts';
import { backup_file_resource } from './data/backup-file.ts';
import { schedule_resources } from './data/backup-schedules.ts';
import { target_resources } from './data/backup-targets.ts';

type Listing = ApiMethods['backup.list']['result'];
type Schemas<T> = Readonly<Record<keyof T, object>>;

const time = { type: 'number' };
const text_or_null = { type: ['string', 'null'] };
const verification = having({ time, booted: { type: 'boolean' }, error: text_or_null });
const backup: Schemas<Listing['backups'][number]> = {
  id: text,
  instance: text,
  instance_uuid: text,
  project: text_or_null,
  other_instance: { type: 'boolean' },
  removed: { type: 'boolean' },
  renamed_to: text_or_null,
  former_name: text_or_null,
  target: text,
  time,
  kind: { enum: ['full', 'incremental'] },
  size_bytes: { type: 'integer' },
  full_reason: text_or_null,
  consistency: { enum: ['stopped', 'frozen', 'crash'] },
  doubt: { enum: [...doubt_kinds, null], description: 'Why the replica that it was read from was doubtful.' },
  problem: text_or_null,
  verified: { anyOf: [verification, { type: 'null' }] },
};
const target: Schemas<Listing['targets'][number]> = {
  name: text,
  kind: { enum: backup_target_kinds },
  location: text,
  node: text_or_null,
  encrypted: { type: 'boolean' },
  compress: { type: 'boolean' },
  format: { type: 'integer', description: 'The format of new backups.' },
  reserved: { type: 'boolean', description: 'It stores only the recovery points from another site.' },
  warning: text_or_null,
  error: text_or_null,
};

export const backup_resources: readonly Resource[] = [
  get(
    '/skein/v1/backups',
    'Lists the backup targets and their backups, of all instances or of one',
    ({ query, signal }, cluster) => {
      const instance = query.text('instance');
      return cluster.call('backup.list', instance ? { instance } : {}, signal);
    },
    {
      access: 'read',
      query: ['instance'],
      result: () => having({ backups: listOf(having(backup)), targets: listOf(having(target)) }),
    },
  ),
  backup_file_resource,
  ...target_resources,
  ...schedule_resources,
];
