import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../src/config/model.ts';
import { fakeJob } from '../testing/fake-agent.ts';
import { successLine } from './job-outcome.ts';

test('the last line of a job says what was done, and claims nothing that was not', () => {
  const create = { OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'web1' };
  const table: readonly (readonly [object, unknown, string])[] = [
    [create, ['n2'], 'Created web1 on n2 (job 1 succeeded)'],
    [{ ...create, forthcoming: true }, ['n2'], 'Reserved web1 on n2 (job 1 succeeded)'],
    [{ ...create, dry_run: true }, null, 'Job 1 succeeded'],
    [{ OP_ID: 'OP_INSTANCE_STARTUP', ignore_offline_nodes: true }, null, 'Job 1 succeeded'],
    [{ OP_ID: 'OP_BACKUP_REMOVE', instance_name: 'web1' }, null, 'Job 1 succeeded'],
    [
      { OP_ID: 'OP_BACKUP_DELETE', instance_name: 'web1', target: 'nas', ids: ['a', 'b'] },
      null,
      'Deleted backups a, b of web1 from target nas (job 1 succeeded)',
    ],
    [
      { OP_ID: 'OP_TAGS_DEL', name: 'web1', tags: ['gold'] },
      null,
      'Removed tag gold from web1 (job 1 succeeded)',
    ],
    [{ OP_ID: 'OP_TEST_DELAY' }, null, 'Job 1 succeeded'],
  ];
  for (const [input, result, line] of table)
    assert.equal(successLine(fakeJob(1, 'success', { input, result }) as unknown as Job), line);
});
