import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { plan } from '../../test/plan.ts';
import type { Result } from './record.ts';
import { withMeasurements } from './update-plan.ts';

function result(path: string, more: Partial<Result> = {}): Result {
  const ended = '2030-01-01T00:00:00.000Z';
  return { source: 'tree', path, passed: true, ended, seconds: 7776.2, cpu_seconds: 4.1, ...more };
}

test('a row gets its latest figures, but not those of a failure or without a CPU time', () => {
  const rows = (...figures: readonly string[]): string =>
    figures.map((each, index) => `  'file${index}': { ${each}, covers: ['ui'] },\n`).join('');
  const record = [
    result('file0', { seconds: 1 }),
    result('file0'),
    result('file1'),
    result('file2', { passed: false }),
    result('file3', { cpu_seconds: undefined }),
  ];
  const measured = 'seconds: 7777, cpu_seconds: 5';
  assert.equal(
    withMeasurements(rows('seconds: 9', 'seconds: 9, cpu_seconds: 9', 'seconds: 9', 'seconds: 9'), record),
    rows(measured, measured, 'seconds: 9', 'seconds: 9'),
  );
});

test('every row of the real plan is written, unless its work varies', () => {
  const text = readFileSync(new URL('../../test/plan.ts', import.meta.url), 'utf8');
  const record = Object.keys(plan).map((path) => result(path));
  assert.equal(
    withMeasurements(text, record).match(/seconds: 7777,/g)?.length,
    Object.values(plan).filter(({ varies }) => !varies).length,
  );
});
