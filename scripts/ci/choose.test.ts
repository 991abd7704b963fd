import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planProblems } from './check-plan.ts';
import { type Choice, ciQueue, durationOf, oldestQueue, remainingQueue } from './choose.ts';
import type { Status } from './status.ts';
import { status } from './testing/fixtures.ts';

const described = (queue: readonly Choice[]) => queue.map(({ file, why }) => `${file.path}: ${why}`);
const on = (day: number) => ({ ended: new Date(Date.UTC(2030, 0, day)).toISOString() });

function queueAfter(all: readonly Status[], paths: readonly string[], budget_s = 1_000) {
  const ownFiles = ({ path }) => (path === 'test/b.test.ts' ? [path, 'test/support.ts'] : [path]);
  return ciQueue(all, { paths, ownFiles }, budget_s, 'commit');
}

const changedBy = (...args: Parameters<typeof queueAfter>) =>
  queueAfter(...args).flatMap(({ file, why }) => (why === 'changed' ? [file.path] : []));

test('two files run at once unless one must be alone, and an unmeasured file counts as five minutes', () => {
  assert.equal(durationOf([status('a', {}, { seconds: 100 }), status('b', { alone: true })]), 350);
});

test('CI runs the gate, failed files, files that cover the change, and then the stalest', () => {
  const all = [
    status('recent', {}, on(9)),
    status('old', {}, on(2)),
    status('new'),
    status('lvm', { covers: ['lvm'] }, on(9)),
    status('lvm-passed', { covers: ['lvm'] }, { key: 'now', ...on(10) }),
    status('broken', {}, { passed: false, ...on(9) }),
    status('long', { covers: ['lvm'], release_only: true }),
    status('always', { gate: true }, { key: 'now' }),
  ];
  assert.deepEqual(described(queueAfter(all, ['src/drivers/storage/lvm/a.ts'])), [
    'always: gate',
    'broken: failed before',
    'lvm: changed',
    'new: oldest',
    'old: oldest',
    'recent: oldest',
    'lvm-passed: oldest',
  ]);
});

test('a change selects the files of its subject, a changed test, and the users of changed support', () => {
  const all = [
    status('test/a.test.ts', { covers: ['lvm'] }),
    status('test/b.test.ts', { covers: ['backups'] }),
  ];
  assert.deepEqual(changedBy(all, ['src/drivers/storage/lvm/deep/volumes.ts']), ['test/a.test.ts']);
  assert.deepEqual(changedBy(all, ['src/node/local/backups/create.ts']), ['test/b.test.ts']);
  assert.deepEqual(changedBy(all, ['cli/commands/backups/backup.ts']), ['test/b.test.ts']);
  assert.deepEqual(changedBy(all, ['test/a.test.ts']), ['test/a.test.ts']);
  assert.deepEqual(changedBy(all, ['test/support.ts']), ['test/b.test.ts']);
  assert.deepEqual(changedBy(all, ['README.md', 'src/drivers/storage/lvm/volumes.test.ts']), []);
});

test('the change gets half of the time after the gate, beginning with the shortest file of each subject', () => {
  const all = [
    status('gate', { gate: true, alone: true }, { seconds: 500 }),
    status('lvm-long', { covers: ['lvm'], alone: true }, { seconds: 30 }),
    status('lvm-short', { covers: ['lvm'], alone: true }, { seconds: 20 }),
    status('ui-long', { covers: ['ui'], alone: true }, { seconds: 90 }),
    status('ui-short', { covers: ['ui'], alone: true }, { seconds: 80 }),
  ];
  assert.deepEqual(changedBy(all, ['ui/app.tsx', 'src/drivers/storage/lvm/a.ts'], 700), [
    'ui-short',
    'lvm-short',
  ]);
});

test('different commits begin with different files, all from the oldest quarter', () => {
  const all = Array.from({ length: 12 }, (_, index) => status(`f${index}`, {}, on(index + 1)));
  const firstOf = (salt: number) => oldestQueue(all, String(salt))[0]!.file.path;
  assert.deepEqual(
    new Set(Array.from({ length: 30 }, (_, salt) => firstOf(salt))),
    new Set(['f0', 'f1', 'f2']),
  );
  assert.deepEqual(oldestQueue(all, 'same'), oldestQueue(all.toReversed(), 'same'));
});

test('a full run leaves out what has passed on this source, and begins with earlier failures', () => {
  const all = [
    status('passed', {}, { key: 'now' }),
    status('flaky', {}, { key: 'now', failed_key: 'now' }),
    status('outdated', {}, { seconds: 10 }),
    status('long', { release_only: true }),
    status('failed', {}, { key: 'now', passed: false }),
  ];
  assert.deepEqual(described(remainingQueue(all)), [
    'failed: failed before',
    'long: remaining',
    'outdated: remaining',
  ]);
});

test('the check refuses a file without a row or a suite, and a row without a file', () => {
  const row = { covers: [] };
  const [known, quick] = ['test/hosts/a.test.ts', 'src/a.test.ts'];
  assert.deepEqual(planProblems({ [known]: row }, [known, quick]), []);
  assert.match(planProblems({}, [known]).join(), /a\.test\.ts has no row/);
  assert.match(planProblems({}, ['test/new/a.test.ts']).join(), /is in no suite/);
  assert.match(planProblems({ [known]: row }, []).join(), /does not exist/);
});
