import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan, type Row, type TestFile } from '../../test/plan.ts';
import { lengthProblems, planProblems, scheduledMinutes } from './check-plan.ts';
import {
  type Change,
  costOf,
  packShares,
  queueOf,
  select,
  share_s,
  shareOfCommit,
  testFiles,
} from './choose.ts';

const file = (path: string, seconds: number, more: Partial<Row> = {}): TestFile => ({
  path,
  seconds,
  covers: [],
  ...more,
});
const paths = (files: readonly TestFile[]): readonly string[] => files.map(({ path }) => path);
const changed = (...paths: readonly string[]): Change => ({
  paths,
  supportOf: (path) => (path === 'test/b.test.ts' ? ['test/support.ts'] : []),
});

test('two files run at once unless one must be alone, and a need is paid for once', () => {
  assert.equal(costOf([file('a', 100), file('b', 100)]), 100);
  assert.equal(costOf([file('a', 100, { alone: true }), file('b', 100)]), 150);
  assert.equal(costOf([file('a', 100, { needs: ['ceph'] }), file('b', 100, { needs: ['ceph'] })]), 150);
});

test('a change selects the files of its subject, a changed test, and the users of changed support', () => {
  const files = [
    file('test/a.test.ts', 10, { covers: ['lvm'] }),
    file('test/b.test.ts', 10, { covers: ['backups'] }),
    file('test/fixed.test.ts', 10, { covers: ['lvm'], fixed: true }),
    file('test/long.test.ts', 10, { covers: ['lvm'], release_only: 'it is long' }),
  ];
  const selected = (...change: readonly string[]) => paths(select(files, changed(...change)).selected);
  assert.deepEqual(selected('src/drivers/storage/lvm/deep/volumes.ts'), ['test/a.test.ts']);
  assert.deepEqual(selected('src/node/local/backups/create.ts'), ['test/b.test.ts']);
  assert.deepEqual(selected('cli/commands/backups/backup.ts'), ['test/b.test.ts']);
  assert.deepEqual(selected('test/a.test.ts'), ['test/a.test.ts']);
  assert.deepEqual(selected('test/support.ts'), ['test/b.test.ts']);
  assert.deepEqual(selected('README.md', 'src/drivers/storage/lvm/volumes.test.ts', 'test/long.test.ts'), []);
});

test('over the budget, each subject gets its shortest file before any gets a second one', () => {
  const files = [
    file('lvm-long', 30, { covers: ['lvm'], alone: true }),
    file('lvm-short', 20, { covers: ['lvm'], alone: true }),
    file('ui-long', 90, { covers: ['ui'], alone: true }),
    file('ui-short', 80, { covers: ['ui'], alone: true }),
  ];
  const { selected, over_budget } = select(files, changed('ui/app.tsx', 'src/drivers/storage/lvm/a.ts'), 100);
  assert.deepEqual(paths(selected), ['lvm-short', 'ui-short']);
  assert.deepEqual(paths(over_budget), ['lvm-long', 'ui-long']);
});

test('files with the same needs are packed together', () => {
  const files = [
    file('rbd-1', 200, { needs: ['ceph'], alone: true }),
    file('lvm-1', 210, { needs: ['uml'], alone: true }),
    file('rbd-2', 220, { needs: ['ceph'], alone: true }),
    file('lvm-2', 230, { needs: ['uml'], alone: true }),
  ];
  assert.deepEqual(packShares(files).map(paths), [
    ['lvm-2', 'lvm-1'],
    ['rbd-2', 'rbd-1'],
  ]);
});

test('every optional file of the real plan is in exactly one share, and no share is too long', () => {
  const files = testFiles(plan);
  const shares = packShares(files);
  const optional = files.filter(({ fixed, release_only }) => !fixed && release_only === undefined);
  assert.deepEqual(paths(shares.flat()).toSorted(), paths(optional).toSorted());
  for (const share of shares) assert.ok(costOf(share) <= share_s, paths(share).join(' '));
});

test('the hash of a commit can name every share', () => {
  assert.deepEqual(
    ['00000003ff', '00000004ff', '00000005ff'].map((hash) => shareOfCommit(hash, 3)),
    [1, 2, 3],
  );
});

test('the queue has the fixed part, the selection, and then the shares in a circle', () => {
  const files = [
    ...['a', 'b', 'c', 'd'].map((path) => file(path, 500, { alone: true })),
    file('always', 10, { fixed: true }),
    file('never', 10, { release_only: 'it is long' }),
  ];
  assert.deepEqual(
    queueOf(files, [files[3]!], 3).map(({ file, part }) => `${file.path}: ${part}`),
    ['always: fixed', 'd: selected', 'c: share 3', 'a: share 1', 'b: share 2'],
  );
});

test('the check refuses a file without a row or a suite, and a row that is stale or too long', () => {
  const row = { seconds: 10, covers: [] };
  const [known, quick] = ['test/hosts/a.test.ts', 'src/a.test.ts'];
  assert.deepEqual(planProblems({ [known]: row }, [known, quick]), []);
  assert.match(planProblems({}, [known]).join(), /a\.test\.ts has no row/);
  assert.match(planProblems({}, ['test/new/a.test.ts']).join(), /is in no suite/);
  assert.match(planProblems({ [quick]: row }, [quick]).join(), /is in the quick suite/);
  assert.match(planProblems({ [known]: row }, []).join(), /does not exist/);
  const long = { ...row, seconds: share_s + 1 };
  assert.match(planProblems({ [known]: long }, [known]).join(), /exceeds a share/);
  assert.deepEqual(planProblems({ [known]: { ...long, release_only: 'it is long' } }, [known]), []);
});

test('the check refuses a plan of more than 360 scheduled minutes', async () => {
  const light: Row = { seconds: 360 * 60, cpu_seconds: 60, covers: [] };
  assert.deepEqual(lengthProblems(await scheduledMinutes({ a: light, b: light })), []);
  const alone: Row = { seconds: 1, covers: [], alone: true };
  assert.match(lengthProblems(await scheduledMinutes({ a: light, b: alone })).join(), /take 361 minutes/);
});
