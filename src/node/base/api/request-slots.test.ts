/** Tests how the request scheduler admits requests when its slots are taken. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { type Overloaded, RequestScheduler, type request_limits } from './request-scheduler.ts';

/**
 * The first letter of a request's name is its caller, and `r` is an administrator. `events` lists the
 * requests that have begun, and those that have failed with `!` before their names.
 */
function setUp(limits: Partial<typeof request_limits>) {
  const env = createTestEnv();
  const scheduler = new RequestScheduler(env, undefined, limits);
  const events: string[] = [];
  const errors: Overloaded[] = [];
  function open(name: string, signal = new AbortController().signal) {
    const request = scheduler.open({ key: name[0]!, is_admin: name[0] === 'r' }, signal);
    request.pace().then(
      () => events.push(name),
      (error: Overloaded) => {
        events.push(`!${name}`);
        errors.push(error);
      },
    );
    return request;
  }
  const openAll = (names: string) => names.split(' ').map((name) => open(name));
  /** Returns the events since the last call. */
  const news = () => settled().then(() => events.splice(0).join(' '));
  return { env, errors, open, openAll, news };
}

test("requests beyond the limits wait, except an administrator's, and idle ones do not count", async () => {
  const { env, openAll, news } = setUp({ requests_of_caller: 2, requests: 3 });
  const [a1, a2] = openAll('a1 a2 a3 b1 c1 r1 d1');
  assert.equal(await news(), 'a1 a2 b1 r1');
  a1!.mayIdle();
  assert.equal(await news(), 'a3');
  a2!.close();
  a2!.close();
  assert.equal(await news(), 'c1');
  assert.equal(env.timers, 1);
});

test('callers take turns for the slots that become free', async () => {
  const { openAll, news } = setUp({ requests: 1 });
  const names = 'a1 a2 a3 a4 b1 b2 c1';
  const requests = openAll(names);
  for (const name of ['a1', 'a2', 'b1', 'c1', 'a3', 'b2', 'a4']) {
    assert.equal(await news(), name);
    requests[names.split(' ').indexOf(name)]!.close();
  }
});

test('the queue is bounded, and the caller that fills it makes room for others', async () => {
  const { errors, openAll, news } = setUp({
    requests_of_caller: 1,
    requests: 1,
    queued_of_caller: 3,
    queued: 4,
  });
  openAll('a1');
  assert.equal(await news(), 'a1');
  openAll('a2 a3 a4 a5');
  assert.equal(await news(), '!a5');
  openAll('b1 b2 b3');
  assert.equal(await news(), '!a4 !b3');
  assert.deepEqual(
    errors.map(({ is_own }) => is_own),
    [true, true, false],
  );
});

test('a request that waits for a slot times out after 30 s', async () => {
  const { env, errors, openAll, news } = setUp({ requests: 1 });
  const [a1] = openAll('a1 b1');
  await env.advance(29_999);
  assert.equal(await news(), 'a1');
  await env.advance(1);
  a1!.close();
  openAll('c1');
  assert.equal(await news(), '!b1 c1');
  assert.match(
    errors[0]!.message,
    /^this node already has 1 requests .* waited 30 s for its turn; try again/,
  );
});

test('a request whose client disconnects leaves the queue', async () => {
  const { env, open, news } = setUp({ requests: 1, queued: 1 });
  const client = new AbortController();
  const a1 = open('a1');
  open('a2', client.signal);
  assert.equal(await news(), 'a1');
  client.abort();
  assert.equal(env.timers, 0);
  open('a3');
  a1.close();
  assert.equal(await news(), '!a2 a3');
});

test('one free slot admits one request, even if all waiting ones may idle', async () => {
  const { env, openAll, news } = setUp({ requests: 1 });
  const [a1, ...waiting] = openAll('a1 a2 a3');
  for (const request of waiting) request.mayIdle();
  assert.equal(await news(), 'a1');
  a1!.close();
  assert.equal(env.timers, 1);
  assert.equal(await news(), 'a2 a3');
});

test("a caller's idle requests that resume together do not take the slots of others", async () => {
  const { open, news } = setUp({ requests_of_caller: 2, requests: 3, small_bytes: 10 });
  const polls = [];
  for (const name of ['a1', 'a2', 'a3', 'a4']) {
    polls.push(open(name));
    polls.at(-1)!.mayIdle();
    assert.equal(await news(), name);
  }
  await Promise.all(polls.map(({ pace }) => pace(20)));
  open('b1');
  assert.equal(await news(), 'b1');
});
