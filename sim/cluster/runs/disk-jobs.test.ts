/** Strikes jobs on disks at their steps, under the oracle for the last copy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Marks } from '../../kit/marks.ts';
import { mark_names } from '../mark-names.ts';
import { runDiskJobs } from './run-disk-jobs.ts';

test('no fault in a job on disks destroys a last copy', async () => {
  const marks = new Marks(mark_names);
  for (const seed of [103, 109, 111]) marks.merge(await runDiskJobs(seed, setImmediate));
  for (const mark of [
    'fault: host dead for long in a job on disks',
    'fault: storage struck in a job on disks',
    'fault: volume vanished',
  ] as const)
    assert.ok(marks.count(mark) > 0, `no run has reached "${mark}"`);
});
