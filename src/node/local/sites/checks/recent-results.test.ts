import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RecentResults } from './recent-results.ts';

test('a check that hangs is not started twice, and the others get their turn in the next call', async () => {
  let now_ms = 0;
  const results = new RecentResults<void>({
    now_ms: () => now_ms,
    after(delay_ms, fn) {
      const timer = setImmediate(() => {
        now_ms += delay_ms;
        fn();
      });
      return () => clearImmediate(timer);
    },
  });
  const started: string[] = [];
  const task = (key: string, run: () => Promise<void>) =>
    [
      key,
      () => {
        started.push(key);
        return run();
      },
    ] as const;
  const tasks = new Map([
    task('hangs', () => new Promise(() => undefined)),
    task('passes', async () => undefined),
    task('fails', () => Promise.reject(new Error('missing'))),
  ]);
  for (let call = 0; call < 3; call++) await results.refresh(tasks, 0, 100);
  assert.deepEqual(started, ['hangs', 'passes', 'fails', 'fails']);
  assert.equal(results.has('hangs'), false);
  await results.refresh(tasks, now_ms, 100);
  assert.deepEqual(started.slice(4), ['passes', 'fails']);
});
