import assert from 'node:assert/strict';
import { test } from 'node:test';
import { known_levels, UnknownLevel } from '../config/levels.ts';
import { InvariantError } from '../consensus/invariant.ts';
import { sleep } from './sleep.ts';
import { startTask, type Task, type TaskSpec } from './task.ts';
import { createTaskRegistry } from './task-registry.ts';
import { createTestEnv } from './testing/env.ts';

const on_failure = ['warn', 'cannot work'] as const;
const failing = (): Promise<void> => Promise.reject(new Error('no luck'));

function setUp() {
  const env = createTestEnv(0);
  const tasks = createTaskRegistry(env);
  const began_ms: number[] = [];
  const start = ({ name, ...spec }: TaskSpec & { readonly name?: string }): Task =>
    startTask({ ...env, tasks }, name ?? null, {
      ...spec,
      run(signal) {
        began_ms.push(env.now_ms());
        return spec.run(signal);
      },
    });
  return { env, tasks, began_ms, start };
}

test('the pause counts from the end of a run, and a run may choose it', async () => {
  const { env, began_ms, start } = setUp();
  const pauses = [undefined, 7, null];
  const task = start({ first_ms: 5, every_ms: 100, run: () => sleep(env, 10).then(() => pauses.shift()) });
  await env.advance(1_000);
  assert.deepEqual(began_ms, [5, 115, 132]);
  assert.deepEqual([task.isIdle(), env.timers], [true, 0]);
});

test('any number of wakes during a run cause one more run after it', async () => {
  const { env, began_ms, start } = setUp();
  const task = start({ run: () => sleep(env, 10) });
  for (const delay_ms of [undefined, undefined, undefined, 3]) task.wake(delay_ms);
  await env.advance(100);
  assert.deepEqual(began_ms, [0, 10]);
});

test('a wake never postpones a run, unlike a new schedule', async () => {
  const { env, began_ms, start } = setUp();
  const task = start({ every_ms: 100, run: () => undefined });
  task.wake(500);
  await env.advance(150);
  task.resume();
  await env.advance(60);
  task.wake(10);
  await env.advance(90);
  task.reschedule();
  await env.advance(100);
  assert.deepEqual(began_ms, [100, 200, 220, 400]);
});

test('a stop aborts the signal, and nothing runs, is logged or is reported after it', async () => {
  const { env, tasks, began_ms, start } = setUp();
  const task = start({
    name: 'a',
    every_ms: 10,
    on_failure,
    run: (signal) => sleep(env, 500, signal).then(failing),
  });
  await env.advance(20);
  task.wake();
  task.stop();
  task.wake(1);
  task.resume();
  await env.advance(1);
  assert.deepEqual([began_ms, env.timers, env.complaints, tasks.reports()], [[10], 0, [], []]);
});

test('a failure has its own pause, and is rarely logged again', async () => {
  const { env, began_ms, start } = setUp();
  const task: Task = start({ every_ms: 1_000, retry_ms: () => task.failures(), on_failure, run: failing });
  await env.advance(1_006);
  assert.deepEqual(began_ms, [1_000, 1_001, 1_003, 1_006]);
  assert.deepEqual(env.complaints, ['cannot work {"error":"no luck"}']);
  await env.advance(6_000);
  assert.equal(env.complaints.length, 2);
});

test('a broken invariant is never caught, nor is any error of a task that expects none', () => {
  const { start } = setUp();
  const cases = [
    [new InvariantError('two leaders'), { on_failure }],
    [new UnknownLevel(99, known_levels), { on_failure }],
    [new TypeError('a bug'), {}],
  ] as const;
  for (const [error, spec] of cases) {
    const task = start({
      ...spec,
      run() {
        throw error;
      },
    });
    assert.throws(() => task.wake(), error);
    assert.throws(() => task.fail(error), error);
  }
});

test('a run that goes on after errors counts as one failure, which ends when no work is left', async () => {
  const { env, tasks, start } = setUp();
  let [has_work, disks] = [true, [] as string[]];
  const task: Task = start({
    name: 'a',
    every_ms: () => (has_work ? 200_000 : null),
    on_failure,
    run() {
      for (const disk of disks) task.fail(new Error('no luck'), { disk });
    },
  });
  await env.advance(200_000);
  const success_s = env.wall_s();
  disks = ['x', 'y'];
  await env.advance(600_000);
  assert.deepEqual(tasks.reports(), [{ name: 'a', success_s, failures: 3, problem: 'no luck' }]);
  assert.equal(env.complaints.length, 2);
  has_work = false;
  task.reschedule();
  assert.deepEqual(tasks.reports(), [{ name: 'a', success_s, failures: 0, problem: null }]);
});

test('only unexpected failures that are many and lasting are a problem, and the worst of a name counts', async () => {
  const { env, tasks, start } = setUp();
  const often = { every_ms: 100_000, on_failure, run: failing };
  const full = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  start(often);
  start({ ...often, name: 'shared' });
  start({ ...often, name: 'shared', run: () => undefined });
  start({ ...often, name: 'expected', no_problem: 'It needs a leader.' });
  start({ ...often, name: 'full', run: () => Promise.reject(full) });
  start({ ...often, name: 'rare', every_ms: 400_000 });
  await env.advance(800_000);
  assert.deepEqual(
    Object.fromEntries(tasks.reports().map(({ name, failures, problem }) => [name, [failures, problem]])),
    {
      shared: [8, 'no luck'],
      expected: [8, null],
      full: [8, null],
      rare: [2, null],
    },
  );
});
