/** The routes under `/skein/v1/backup-schedules`. Each change runs as a job. */

import { HttpError } from '../../../../base/api/http-error.ts';
import { schedule_fields } from '../../../query/fields/schedule-fields.ts';
import { having, listOf, rowOf, text } from '../../answer-schema.ts';
import type { Dict, RapiRequest } from '../../request.ts';
import { get, type Resource, submits } from '../../resource.ts';

const base = '/skein/v1/backup-schedules';
const fields = schedule_fields.map(({ name }) => name);
const schedule = (): object =>
  having({ ...rowOf('schedule', fields).properties, groups: listOf(text), instances: listOf(text) });
const fixed = ({ path }: RapiRequest): Dict => ({ schedule_name: path['name'] });

export const schedule_resources: readonly Resource[] = [
  get(base, 'Lists the backup schedules', (request, cluster) => cluster.rows(request, 'schedule', fields), {
    access: 'read',
    result: () => listOf(schedule()),
  }),
  submits('POST', base, {
    opcode: 'OP_BACKUP_SCHEDULE_ADD',
    about: 'Adds a backup schedule',
    fixed: () => ({}),
    body: true,
    renamed: { name: 'schedule_name' },
  }),
  get(
    `${base}/{name}`,
    'Returns one backup schedule',
    async (request, cluster) => {
      const [row] = await cluster.rows(request, 'schedule', fields, ['==', 'name', request.path['name']!]);
      if (row === undefined) throw new HttpError(404, 'Not Found');
      return row;
    },
    { access: 'read', result: schedule },
  ),
  submits('PUT', `${base}/{name}`, {
    opcode: 'OP_BACKUP_SCHEDULE_SET_PARAMS',
    about: 'Changes the given settings of a backup schedule',
    fixed,
    body: true,
  }),
  submits('DELETE', `${base}/{name}`, {
    opcode: 'OP_BACKUP_SCHEDULE_REMOVE',
    about: 'Removes a backup schedule, and keeps its backups',
    fixed,
  }),
  submits('POST', `${base}/{name}/run`, {
    opcode: 'OP_BACKUP_SCHEDULE_RUN',
    about: 'Runs a backup schedule now',
    fixed,
  }),
];
