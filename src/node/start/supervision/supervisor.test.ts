import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { InvariantError } from '../../../consensus/invariant.ts';
import { startTask } from '../../../runtime/task.ts';
import { createTaskRegistry } from '../../../runtime/task-registry.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { Supervisor } from './supervisor.ts';

const program = fileURLToPath(new URL('./testing/failing-service.ts', import.meta.url));

async function outcomesOf(...failures: readonly string[]): Promise<Record<string, string>> {
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...failures], { timeout: 60_000 });
  return JSON.parse(stdout) as Record<string, string>;
}

test('uncaught errors of a service are absorbed, and those of the core are not', async () => {
  const expected = {
    timer: 'reported',
    rejection: 'reported',
    'ignored-call': 'reported',
    'port-in-use': 'reported',
    'accepted-socket': 'reported',
    'missing-file': 'reported',
    'socket-of-core': 'fatal',
    'timer-of-core': 'fatal',
    'timer-of-driver': 'fatal',
    'rejection-of-core': 'fatal',
    invariant: 'fatal',
  };
  assert.deepEqual(await outcomesOf(...Object.keys(expected)), expected);
});

function setUp() {
  let now_ms = 0;
  const timers = new Set<{ readonly at_ms: number; readonly fn: () => void }>();
  const listeners = new Set<() => void>();
  const handlers = new Map<string, () => unknown>();
  const logged: unknown[] = [];
  const env = {
    now_ms: () => now_ms,
    log: (_level: string, _message: string, fields?: Record<string, unknown>) =>
      void logged.push(fields?.['service']),
    after(delay_ms: number, fn: () => void): () => void {
      const timer = { at_ms: now_ms + delay_ms, fn };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  };
  const parts = {
    env,
    onApplied(listener: () => void): () => void {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    handle(name: string, handler: () => unknown): void {
      assert.ok(!handlers.has(name));
      handlers.set(name, handler);
    },
  };
  async function pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left -= 1) {
      await new Promise(setImmediate);
      now_ms += 1_000;
      for (const timer of [...timers]) if (timer.at_ms <= now_ms && timers.delete(timer)) timer.fn();
    }
  }
  const apply = (): void => {
    for (const listener of [...listeners]) listener();
  };
  return { supervisor: new Supervisor(env), env, parts, timers, listeners, handlers, logged, pass, apply };
}

test('a start that fails is repeated with a growing delay, and the problem ends when the service works', async () => {
  const { supervisor, env, parts, timers, listeners, handlers, logged, pass } = setUp();
  const starts_s: number[] = [];
  const service = supervisor.start({
    name: 'alerts',
    parts,
    start(view) {
      const attempt = starts_s.push(env.now_ms() / 1_000);
      view.onApplied(() => undefined);
      view.handle('attempt', () => attempt);
      if (attempt === 5) return attempt;
      view.env.after(500, () => assert.fail('the timer of a failed start has run'));
      throw new Error('no templates');
    },
    stop: () => undefined,
  });
  assert.equal(service.latest(), null);
  await pass(74);
  assert.deepEqual(starts_s, [0, 1, 3, 7, 15]);
  assert.deepEqual(
    [service.latest(), handlers.get('attempt')?.(), listeners.size, timers.size],
    [5, 5, 1, 0],
  );
  assert.deepEqual(logged, ['alerts']);
  assert.match(supervisor.problems()[0]?.text ?? '', /"alerts": no templates$/);
  await pass(1);
  assert.deepEqual(supervisor.problems(), []);
});

test('a failed reaction to an entry restarts the service, unless it keeps running or was stopped', async () => {
  const { supervisor, parts, pass, apply } = setUp();
  const events: string[] = [];
  const [loop] = [{ name: 'loop' }, { name: 'server', keeps_running: true as const }].map((spec) =>
    supervisor.start({
      ...spec,
      parts,
      start(view) {
        events.push(`start ${spec.name}`);
        view.onApplied(() => JSON.parse('{'));
      },
      stop: () => events.push(`stop ${spec.name}`),
    }),
  );
  apply();
  await pass(1);
  apply();
  await loop?.stop();
  await pass(10);
  assert.deepEqual(events, ['start loop', 'start server', 'stop loop', 'start loop', 'stop loop']);
  assert.deepEqual(
    supervisor.problems().map(({ id }) => id),
    ['loop', 'server'],
  );
});

test('a broken invariant passes through a service, whatever its text', () => {
  const { supervisor } = setUp();
  const throwing = (error: Error) => () =>
    supervisor.run('event log', () => {
      throw error;
    });
  assert.throws(throwing(new InvariantError('two leaders')), InvariantError);
  assert.doesNotThrow(throwing(new Error('invariant broken: two leaders')));
});

test('a task of a service that keeps failing is a problem until it succeeds or stops', async () => {
  const clock = createTestEnv();
  const env = { ...clock, tasks: createTaskRegistry(clock) };
  const supervisor = new Supervisor(env);
  let is_broken = true;
  const run = async (): Promise<void> => assert.ok(!is_broken, 'no luck');
  const service = supervisor.start({
    name: 'sweeper',
    parts: { env },
    start: (parts) =>
      startTask(parts.env, 'sweep', { every_ms: 60_000, on_failure: ['warn', 'cannot sweep'], run }),
    stop: (task) => task.stop(),
  });
  const problems = () => supervisor.problems().map(({ id, kind, text }) => [id, kind, text]);
  await clock.advance(300_000);
  assert.deepEqual(problems(), []);
  await clock.advance(60_000);
  assert.deepEqual(problems(), [
    ['task/sweep', 'service-failing', 'has a background task "sweep" that keeps failing: no luck'],
  ]);
  is_broken = false;
  await clock.advance(60_000);
  assert.deepEqual(problems(), []);
  is_broken = true;
  await clock.advance(360_000);
  assert.equal(problems().length, 1);
  await service.stop();
  assert.deepEqual(problems(), []);
});
