import assert from 'node:assert/strict';
import { test } from 'node:test';
import { settled } from './testing/env.ts';
import { createQueue, createTurns } from './turns.ts';

test('a queue runs one act at a time, and goes on after a failure', async () => {
  const queue = createQueue();
  const first = Promise.withResolvers<void>();
  const failed = assert.rejects(
    queue.take(() => first.promise),
    /no luck/,
  );
  let has_run = false;
  void queue.take(async () => (has_run = true));
  await settled();
  assert.deepEqual([has_run, queue.size()], [false, 2]);
  first.reject(new Error('no luck'));
  await queue.settled();
  assert.equal(has_run, true);
  await failed;
  await settled();
  assert.equal(queue.size(), 0);
});

test('acts wait only for those on the same name, which is busy until the last one has settled', async () => {
  const turns = createTurns();
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const taken = [first, second].map(({ promise }) => turns.take('a', () => promise));
  assert.equal(await turns.take('b', async () => 7), 7);
  first.resolve();
  await taken[0];
  assert.deepEqual([turns.busy('a'), turns.busy('b')], [true, false]);
  second.resolve();
  await taken[1];
  assert.equal(turns.busy('a'), false);
});
