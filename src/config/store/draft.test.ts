/**
 * Tests that the indexes of a draft give the same results as a full scan, including after the command's own
 * writes.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { jobKey } from '../keys.ts';
import type { Job } from '../model.ts';
import { Draft, type TableSet } from './draft.ts';
import { terms_of } from './index-keys.ts';
import { Table } from './table.ts';

test('a draft finds the open jobs and the oldest finished jobs after random writes', () => {
  const jobs = new Table<Job>('jobs', terms_of.jobs, (job) => job.end_timestamp);
  let drawn = 0;
  const draw = (below: number) => hash('sha256', String(drawn++), 'buffer')[0]! % below;
  for (let index = 1; index < 300; index++) {
    const draft = new Draft(index, { jobs } as TableSet);
    for (let left = draw(8); left > 0; left--) {
      const id = draw(30);
      const end_timestamp = draw(3) === 0 ? null : draw(5) * 4.5;
      const status = end_timestamp === null ? 'queued' : 'success';
      if (draw(4) === 0) draft.delete('jobs', jobKey(id));
      else draft.put('jobs', jobKey(id), { id, status, end_timestamp } as Job);
    }
    const { queued = [], success = [] } = Object.groupBy(draft.values('jobs'), ({ status }) => status);
    assert.deepEqual(draft.find('jobs', 'open'), queued);
    success.sort((a, b) => a.end_timestamp! - b.end_timestamp! || a.id - b.id);
    const count = draw(20);
    assert.deepEqual(
      draft.oldest('jobs', count),
      success.slice(0, count).map(({ id }) => jobKey(id)),
    );
    for (const { key, value } of draft.writes()) {
      if (value === null) jobs.delete(key);
      else jobs.put(key, value as Job);
    }
  }
});
