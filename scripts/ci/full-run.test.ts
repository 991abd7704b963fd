import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan, type TestFile } from '../../test/plan.ts';
import { costOf, testFiles } from './choose.ts';
import { divide, remainingQueue, statusLines } from './full-run.ts';
import { by_load } from './overlap.ts';
import type { Result } from './record.ts';
import type { Source } from './source.ts';

const files = ['a', 'b', 'c', 'd', 'e'].map(
  (path, index): TestFile => ({ path, seconds: index, covers: [] }),
);
const result = (source: string, path: string, passed: boolean): Result => ({
  source,
  path,
  passed,
  ended: '2030-01-01T00:00:00.000Z',
  seconds: 1,
});
const record = [
  result('old', 'a', false),
  result('old', 'd', true),
  result('new', 'b', true),
  result('new', 'b', false),
  result('new', 'c', false),
  result('new', 'c', true),
];
const queueOn = (source: Source | undefined): readonly string[] =>
  remainingQueue(files, record, source).map(({ file, part }) => `${file.path}: ${part}`);

test('a full run leaves out what has passed on this source, and begins with earlier failures', () => {
  assert.deepEqual(queueOn({ tree: 'new', commit: undefined }), [
    'b: failed before',
    'a: failed before',
    'e: remaining',
    'd: remaining',
  ]);
});

test('on another source, or an unknown one, every file runs', () => {
  assert.equal(queueOn({ tree: 'other', commit: undefined }).length, files.length);
  assert.equal(queueOn(undefined).length, files.length);
});

test('the status names each file, and names a commit only for a clean checkout', () => {
  assert.deepEqual(statusLines(files, record, { tree: 'new', commit: '0123456789' }), [
    'passed   c (after a failure)',
    'not run  a',
    'not run  d',
    'not run  e',
    'FAILED   b',
    'On commit 01234567 (tree new), 1 of 5 files have passed, 1 have failed and 3 have not run.',
  ]);
  assert.match(statusLines(files, record, { tree: 'new', commit: undefined }).at(-1)!, /uncommitted source/);
});

test('the parts of the real plan have every file once, and take about the same time', () => {
  const parts = divide(testFiles(plan), 6);
  assert.deepEqual(parts.flatMap((part) => part.map(({ path }) => path)).sort(), Object.keys(plan).sort());
  const costs = parts.map((part) => costOf(part, by_load));
  assert.ok(Math.max(...costs) < 1.1 * Math.min(...costs), costs.join(' '));
});
