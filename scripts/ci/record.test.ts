import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { addResult, damagedLines, readRecord, record_path } from './record.ts';
import { statusLines, statusOf, statusSummary } from './status.ts';
import { checkoutFor, status } from './testing/fixtures.ts';

function recordFor(t: TestContext) {
  const { root, write } = checkoutFor(t);
  write(record_path);
  return {
    root,
    add: (key: string, passed: boolean, seconds = 1, path = 'a') =>
      addResult(root, { path, key, passed, seconds }),
    verdict: (key: string) => statusOf({ path: 'a', covers: [] }, key, readRecord(root)).verdict,
    text: () => readFileSync(join(root, record_path), 'utf8'),
    replace: (text: string) => write(record_path, text),
  };
}

test('a result counts only for the source on which it ran', (t) => {
  const { add, verdict } = recordFor(t);
  assert.equal(verdict('one'), undefined);
  add('one', true);
  assert.deepEqual([verdict('one'), verdict('two')], ['passed', undefined]);
  add('one', false);
  assert.equal(verdict('one'), 'failed');
});

test('a file that failed and then passed unchanged stays flaky until it is changed', (t) => {
  const { add, verdict } = recordFor(t);
  add('one', false);
  add('one', true);
  add('one', true);
  assert.equal(verdict('one'), 'flaky');
  add('two', true);
  assert.equal(verdict('two'), 'passed');
  add('one', true);
  assert.equal(verdict('one'), 'flaky');
});

test('a file has no duration until it passes, and a failure keeps the duration of the last pass', (t) => {
  const { root, add } = recordFor(t);
  add('one', false, 2);
  assert.equal(readRecord(root).get('a')?.seconds, undefined);
  add('two', true, 99.5);
  add('three', false, 2);
  assert.equal(readRecord(root).get('a')?.seconds, 100);
});

test('merged records keep the results of both machines, and a pass on one does not hide a failure', (t) => {
  t.mock.timers.enable({ apis: ['Date'] });
  const [here, there] = [recordFor(t), recordFor(t)];
  there.add('one', false);
  there.add('one', true, 1, 'b');
  t.mock.timers.tick(1_000);
  here.add('one', true);
  here.replace(here.text() + there.text());
  assert.equal(here.verdict('one'), 'flaky');
  here.add('one', true, 1, 'c');
  assert.deepEqual(here.text().match(/(?<="path":")\w/g), ['a', 'b', 'c']);
  assert.equal(here.verdict('one'), 'flaky');
});

test('an edited or incomplete line is reported and counts for nothing', (t) => {
  const { root, add, text, replace } = recordFor(t);
  add('one', true, 500);
  add('one', true, 7, 'b');
  assert.deepEqual(damagedLines(root), []);
  replace(`${text().replace('"seconds":500', '"seconds":50')}null\n{"path":"c`);
  assert.equal(damagedLines(root).length, 3);
  assert.deepEqual([...readRecord(root).keys()], ['b']);
});

test('the status lists every file with its verdict, and the age of outdated results', () => {
  const all = [
    status('failed', {}, { key: 'now', passed: false }),
    status('flaky', {}, { key: 'now', failed_key: 'now' }),
    status('older', {}, { passed: false }),
    status('old', {}, { ended: '2030-01-03T19:00:00Z' }),
    status('new'),
    status('good', {}, { key: 'now', failed_key: 'old' }),
  ];
  assert.deepEqual(statusLines(all, Date.parse('2030-01-04T00:00:00Z')), [
    'passed     good',
    'never run  new',
    'outdated   old (passed, 5 h ago)',
    'outdated   older (failed, 3 days ago)',
    'FLAKY      flaky',
    'FAILED     failed',
  ]);
  assert.equal(
    statusSummary(all),
    'On this source, 1 of 6 files have passed. Failed: 1, flaky: 1, outdated: 2, never run: 1.',
  );
});
