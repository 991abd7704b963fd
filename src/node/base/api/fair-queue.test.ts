import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FairQueue } from './fair-queue.ts';

/**
 * Submits a task for each word, whose first letter names its caller. Returns the words in the order of
 * completion, with `!` before those that were refused.
 */
async function endsOf(words: string, total: number, of_caller: number): Promise<string> {
  const queue = new FairQueue({ total, of_caller, refusal: () => new Error('full') });
  const ends: string[] = [];
  const run = (word: string) =>
    queue
      .run(word[0]!, async () => word)
      .then(
        () => ends.push(word),
        () => ends.push(`!${word}`),
      );
  await Promise.all(words.split(' ').map(run));
  return ends.join(' ');
}

test('callers take turns', async () => {
  assert.equal(await endsOf('a1 a2 a3 b1 b2 c1', 10, 10), 'a1 b1 c1 a2 b2 a3');
});

test('a caller beyond its limit is refused, and others are not', async () => {
  assert.equal(await endsOf('a1 a2 a3 b1', 10, 1), '!a3 a1 b1 a2');
});

test('in a full queue, the caller with the most tasks makes room', async () => {
  assert.equal(await endsOf('a1 a2 a3 a4 b1 b2', 3, 3), '!a4 !b2 a1 b1 a2 a3');
});

test('a task that throws does not stop the queue', async () => {
  const queue = new FairQueue({ total: 2, of_caller: 2, refusal: () => new Error('full') });
  const failed = queue.run('a', () => assert.fail('broken'));
  const next = queue.run('a', async () => 2);
  await assert.rejects(failed, /broken/);
  assert.equal(await next, 2);
  assert.equal(await queue.run('b', async () => 3), 3);
});

test('the limits count weights, and a heavy task may evict several light ones', async () => {
  const queue = new FairQueue({ total: 10, of_caller: 10, refusal: () => new Error('full') });
  const tasks = [
    ['a', 1],
    ['a', 6],
    ['a', 2],
    ['a', 2],
    ['a', 1],
    ['b', 4],
  ] as const;
  const ends = await Promise.allSettled(
    tasks.map(([caller, weight]) => queue.run(caller, async () => null, { weight })),
  );
  assert.deepEqual(
    ends.map(({ status }) => status === 'fulfilled'),
    [true, true, false, false, false, true],
  );
});

test('a task whose client has gone gives up its place', async () => {
  const queue = new FairQueue({ total: 1, of_caller: 1, refusal: () => new Error('full') });
  const client = new AbortController();
  const running = queue.run('a', async () => 1, { signal: client.signal });
  const left = queue.run('a', () => assert.fail('it ran'), { signal: client.signal });
  client.abort();
  const next = queue.run('a', async () => 3);
  await assert.rejects(left, { name: 'AbortError' });
  assert.deepEqual([await running, await next], [1, 3]);
});
