import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan, type Row } from '../../test/plan.ts';
import { type Choice, packShares, queueOf, selection_s, share_s, testFiles } from './choose.ts';
import { imaginedMachine, runQueue } from './schedule.ts';

function choice(path: string, seconds: number, more: Partial<Row> = {}): Choice {
  return { file: { path, seconds, covers: [], ...more }, part: more.fixed ? 'fixed' : 'selected' };
}

async function imagine(queue: readonly Choice[], budget_s: number, slowness = 1) {
  const started: string[] = [];
  const machine = imaginedMachine(0, slowness, ({ file }, at_s) => started.push(`${file.path} at ${at_s}`));
  const left_out = (await runQueue(queue, machine, budget_s)).map(({ file }) => file.path);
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
  // At that speed, installation, the quick suite and the checks have taken 14 of the 45 minutes.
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
