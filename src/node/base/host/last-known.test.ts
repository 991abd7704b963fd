import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lastKnown } from './last-known.ts';

test('the last value stands while storage hangs or fails, and only one caller waits', async () => {
  const timers: (() => void)[] = [];
  const logged: unknown[] = [];
  const env = {
    after(_ms: number, fn: () => void) {
      timers.push(fn);
      return () => undefined;
    },
    log: (_level: string, message: string) => void logged.push(message),
  };
  let next = (): Promise<number> => Promise.resolve(1);
  const read = lastKnown(env, 1_000, 'the space', 0, () => next());
  assert.equal(await read(), 1);
  next = () => Promise.reject(new Error('stale file handle'));
  assert.equal(await read(), 1);
  next = () => new Promise(() => undefined);
  const waiting = read();
  assert.equal(await read(), 1);
  timers.at(-1)?.();
  assert.equal(await waiting, 1);
  assert.deepEqual(logged, ['cannot read the space']);
});
