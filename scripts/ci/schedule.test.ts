import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan, type Row } from '../../test/plan.ts';
import { type Choice, packShares, queueOf, selection_s, share_s, testFiles } from './choose.ts';
import { remainingQueue } from './full-run.ts';
import { by_load, coresOf, in_pairs, type Overlap } from './overlap.ts';
import { imaginedMachine, runQueue } from './schedule.ts';

function choice(path: string, seconds: number, more: Partial<Row> = {}): Choice {
  return { file: { path, seconds, covers: [], ...more }, part: more.fixed ? 'fixed' : 'selected' };
}

async function imagine(
  queue: readonly Choice[],
  budget_s: number,
  slowness = 1,
  overlap: Overlap = in_pairs,
) {
  const started: string[] = [];
  const machine = imaginedMachine(0, slowness, ({ file }, at_s) => started.push(`${file.path} at ${at_s}`));
  const left_out = (await runQueue(queue, machine, budget_s, overlap)).map(({ file }) => file.path);
  return { started, left_out, ended_s: machine.now() };
}

test('two files run at once, but none beside one that must be alone', async () => {
  const queue = [
    choice('a', 10),
    choice('b', 30),
    choice('c', 10),
    choice('alone', 10, { alone: true }),
    choice('d', 10),
  ];
  assert.deepEqual(await imagine(queue, 1_000), {
    started: ['a at 0', 'b at 0', 'c at 10', 'alone at 30', 'd at 40'],
    left_out: [],
    ended_s: 50,
  });
});

test('a need is installed once, while nothing runs, and only for a file that starts', async () => {
  const queue = [
    choice('a', 10),
    choice('browser', 900, { needs: ['chromium'] }),
    choice('b', 10, { needs: ['ceph'] }),
    choice('c', 10, { needs: ['ceph'] }),
  ];
  assert.deepEqual((await imagine(queue, 1_000)).started, ['a at 0', 'b at 60', 'c at 60']);
});

test('the fixed part runs however late it is, and an optional file only if it fits at the speed so far', async () => {
  const queue = [
    choice('fixed', 100, { fixed: true, alone: true }),
    choice('long', 100),
    choice('short', 10),
  ];
  assert.deepEqual((await imagine(queue, 570)).left_out, []);
  assert.deepEqual((await imagine(queue, 570, 2)).left_out, ['long']);
  assert.deepEqual(await imagine(queue, 0), {
    started: ['fixed at 0'],
    left_out: ['long', 'short'],
    ended_s: 100,
  });
});

test('with every share of the real plan, a machine of half the speed ends in time', async () => {
  const files = testFiles(plan);
  // At half the speed, this budget is little more than the time of the files that always run (`fixed`).
  const budget_s = 31 * 60;
  for (const index of packShares(files).keys()) {
    const { ended_s } = await imagine(queueOf(files, [], index + 1), budget_s, 2);
    assert.ok(ended_s <= budget_s, `share ${index + 1} ends after ${ended_s} s`);
  }
});

test('after a full selection, the longest file that a share may hold still runs', async () => {
  const earlier = choice('earlier', 18 * 60 + selection_s, { fixed: true, alone: true });
  assert.deepEqual((await imagine([earlier, choice('longest', share_s)], 45 * 60)).left_out, []);
});

function loaded(path: string, seconds: number, cores: number, more: Partial<Row> = {}): Choice {
  return { ...choice(path, seconds, { cpu_seconds: seconds * cores, ...more }), part: 'remaining' };
}

async function startsByLoad(queue: readonly Choice[]): Promise<readonly string[]> {
  return (await imagine(queue, Number.POSITIVE_INFINITY, 1, by_load)).started;
}

test('an ordinary run ignores the loads, and runs nothing beside a heavy file', async () => {
  const queue = [...'abc']
    .map((path) => loaded(path, 10, 0.1))
    .concat(loaded('heavy', 10, 0.1, { heavy: true }));
  assert.deepEqual((await imagine(queue, 1_000)).started, ['a at 0', 'b at 0', 'c at 10', 'heavy at 20']);
});

test('a full run fills 1.8 cores, and a light file overtakes those that have no room', async () => {
  const queue = [
    loaded('heavy', 100, 1.3, { heavy: true }),
    loaded('alone', 90, 0.1, { alone: true }),
    loaded('medium', 80, 0.6),
    loaded('light', 70, 0.5),
  ];
  assert.deepEqual(await startsByLoad(queue), ['heavy at 0', 'light at 0', 'alone at 100', 'medium at 190']);
});

test('at most three idle files run at once, and one that uses both cores still runs', async () => {
  const queue = [...'abcd'].map((path) => loaded(path, 10, 0.01)).concat(loaded('busy', 10, 2));
  assert.deepEqual(await startsByLoad(queue), ['a at 0', 'b at 0', 'c at 0', 'd at 10', 'busy at 20']);
});

test('two files that each fit on one core run together, unless one is heavy', async () => {
  const queue = [loaded('heavy', 10, 1, { heavy: true }), loaded('a', 10, 1), loaded('b', 10, 1)];
  assert.deepEqual(await startsByLoad(queue), ['heavy at 0', 'a at 10', 'b at 10']);
});

test('nothing overtakes a file that has failed before', async () => {
  const failed = [loaded('a', 10, 1.2), loaded('b', 10, 1.2)].map(
    (each): Choice => ({ ...each, part: 'failed before' }),
  );
  assert.deepEqual(await startsByLoad([...failed, loaded('c', 10, 0.5)]), ['a at 0', 'b at 10', 'c at 10']);
});

test('a full run installs everything before its first file', async () => {
  const queue = [loaded('a', 10, 0.5), loaded('b', 10, 0.5, { needs: ['ceph'] })];
  assert.deepEqual(await startsByLoad(queue), ['a at 50', 'b at 50']);
});

test('a measured load replaces the estimate for the group', () => {
  const { file } = choice('test/cluster/a.test.ts', 100);
  assert.equal(coresOf(file), 0.65);
  assert.equal(coresOf({ ...file, needs: ['ceph'] }), 1.2);
  assert.equal(coresOf({ ...file, needs: ['ceph'], cpu_seconds: 30 }), 0.3);
});

test('full runs of 80 minutes each end in time, and together run every file of the real plan', async () => {
  let files = testFiles(plan);
  while (files.length > 0) {
    const { left_out, ended_s } = await imagine(remainingQueue(files, [], undefined), 80 * 60, 1, by_load);
    assert.ok(
      ended_s <= 80 * 60 && left_out.length < files.length,
      `${left_out.length} left after ${ended_s} s`,
    );
    files = files.filter(({ path }) => left_out.includes(path));
  }
});
