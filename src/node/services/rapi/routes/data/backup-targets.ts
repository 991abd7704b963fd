/**
 * The routes under `/skein/v1/backup-targets`. A backup target is a directory or an S3 bucket that holds
 * backups. Each change runs as a job. No route returns a secret key.
 */

import { backup_target_kinds } from '../../../../../config/backups/backups.ts';
import { HttpError } from '../../../../base/api/http-error.ts';
import type { TargetCheck, TargetSettings } from '../../../../local/backups/target-methods.ts';
import { having, listOf, text } from '../../answer-schema.ts';
import type { Dict, RapiRequest } from '../../request.ts';
import { get, type Resource, submits } from '../../resource.ts';

const base = '/skein/v1/backup-targets';
const text_or_null = { type: ['string', 'null'] };
const integer = { type: 'integer' };
const target: Readonly<Record<keyof TargetSettings, object>> = {
  name: text,
  kind: { enum: backup_target_kinds },
  location: text,
  node: text_or_null,
  region: text_or_null,
  access_key: text_or_null,
  encrypted: { type: 'boolean' },
  compress: { type: 'boolean' },
  format: { type: 'integer', description: 'The format of new backups.' },
  config_backup: { type: 'boolean' },
  timeout: integer,
  warning: text_or_null,
};
const check: Readonly<Record<keyof TargetCheck, object>> = {
  error: text_or_null,
  other_owner: { type: 'boolean' },
  backups: integer,
  damaged: integer,
};
const fixed = ({ path }: RapiRequest): Dict => ({ target: path['name'] });

export const target_resources: readonly Resource[] = [
  get(
    base,
    'Lists the backup targets',
    ({ signal }, cluster) => cluster.call('backup-target.list', {}, signal),
    {
      access: 'read',
      result: () => listOf(having(target)),
    },
  ),
  submits('POST', base, {
    opcode: 'OP_BACKUP_TARGET_ADD',
    about: 'Adds a backup target',
    fixed: () => ({}),
    body: true,
    renamed: { name: 'target', node: 'node_name' },
  }),
  get(
    `${base}/{name}`,
    'Returns one backup target',
    async ({ path, signal }, cluster) => {
      const found = (await cluster.call('backup-target.list', {}, signal)).find(
        ({ name }) => name === path['name'],
      );
      if (found === undefined) throw new HttpError(404, 'Not Found');
      return found;
    },
    { access: 'read', result: () => having(target) },
  ),
  submits('PUT', `${base}/{name}`, {
    opcode: 'OP_BACKUP_TARGET_SET_PARAMS',
    about: 'Changes the settings of a backup target',
    fixed,
    body: true,
  }),
  submits('DELETE', `${base}/{name}`, {
    opcode: 'OP_BACKUP_TARGET_REMOVE',
    about: 'Removes a backup target, and keeps its files',
    fixed,
  }),
  get(
    `${base}/{name}/check`,
    'Reads a backup target from this node, and reports its condition',
    ({ path, signal }, cluster) => cluster.call('backup-target.check', { target: path['name']! }, signal),
    { access: 'read', result: () => having(check) },
  ),
  submits('POST', `${base}/{name}/take-over`, {
    opcode: 'OP_BACKUP_TARGET_TAKE_OVER',
    about: 'Makes this cluster the owner of a backup target',
    fixed,
  }),
];
