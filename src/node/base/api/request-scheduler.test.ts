import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Pace, type RequestCaller, RequestScheduler, type request_limits } from './request-scheduler.ts';

const user = (key: string): RequestCaller => ({ key, is_admin: false });
const admin: RequestCaller = { key: 'root', is_admin: true };
const memory = {
  small_bytes: 10,
  caller_bytes: 100,
  shared_bytes: 1_000,
  total_bytes: 1_500,
  answer_bytes: 900,
};

/** The clock moves only by work, and every timer fires in the next turn of the event loop. */
function setUp(limits: Partial<typeof request_limits> = {}) {
  const clock = { now_ms: 0 };
  const after = (_delay_ms: number, fn: () => void): (() => void) => {
    const timer = setImmediate(fn);
    return () => clearImmediate(timer);
  };
  const scheduler = new RequestScheduler({ now_ms: () => clock.now_ms, after }, setImmediate, limits);
  const open = (caller: RequestCaller) => scheduler.open(caller, new AbortController().signal);
  async function work(pace: Pace, length_ms: number): Promise<void> {
    for (let done = 0; done < length_ms; done += 1) {
      clock.now_ms += 1;
      await pace();
    }
  }
  /** Runs a request that needs `length_ms` of work, and resolves with its total duration. */
  async function timed(caller: RequestCaller, length_ms: number, signal = new AbortController().signal) {
    const start_ms = clock.now_ms;
    await scheduler.run(caller, signal, (pace) => work(pace, length_ms));
    return clock.now_ms - start_ms;
  }
  return { clock, scheduler, open, timed };
}

async function hasSettled(promise: Promise<unknown>): Promise<boolean> {
  let settled = false;
  void Promise.allSettled([promise]).then(() => {
    settled = true;
  });
  for (let turn = 0; turn < 20; turn += 1) await nextTurn();
  return settled;
}

test('the event loop runs after each slice, however many requests start together', async () => {
  const { clock, timed } = setUp();
  const all = Promise.all(Array.from({ length: 60 }, (_, at) => timed(user(`u${at % 3}`), at % 2 ? 3 : 20)));
  let longest_ms = 0;
  while (clock.now_ms < 30 * 23) {
    const before_ms = clock.now_ms;
    await nextTurn();
    longest_ms = Math.max(longest_ms, clock.now_ms - before_ms);
  }
  await all;
  assert.equal(longest_ms, 4);
});

test('a caller with many requests gets no more time than a caller with one', async () => {
  const { timed } = setUp();
  const greedy = Array.from({ length: 50 }, () => timed(user('greedy'), 40));
  assert.ok((await timed(user('modest'), 100)) <= 220);
  await Promise.all(greedy);
});

test('an administrator gets half of the time, however many other callers there are', async () => {
  const { timed } = setUp();
  const others = Array.from({ length: 100 }, (_, at) => timed(user(`u${at}`), 40));
  await hasSettled(others[0]!);
  assert.ok((await timed(admin, 100)) <= 220);
  await Promise.all(others);
});

test('a stream of new callers does not starve an earlier one', async () => {
  const { timed } = setUp();
  let is_done = false;
  let count = 0;
  const streams = [1, 2, 3].map(async () => {
    while (!is_done && count < 2_000) await timed(user(`new ${count++}`), 3);
  });
  assert.ok((await timed(user('long'), 100)) < 1_000);
  is_done = true;
  await Promise.all(streams);
});

test("a caller's new requests do not starve its earlier one", async () => {
  const { clock, timed } = setUp({ wait_ms: 3_000 });
  let is_done = false;
  const streams = [1, 2, 3].map(async () => {
    while (!is_done && clock.now_ms < 5_000) await timed(user('a'), 3);
  });
  const taken_ms = await timed(user('a'), 10).finally(() => {
    is_done = true;
  });
  await Promise.all(streams);
  assert.ok(taken_ms < 3_000);
});

test('the oldest waiting request times out too if later ones overtake it', async () => {
  const { clock, open, timed } = setUp({ wait_ms: 100 });
  const heavy = open(user('a'));
  await heavy.pace();
  clock.now_ms += 500;
  await Promise.all([assert.rejects(heavy.pace(), { name: 'Overloaded' }), timed(user('b'), 200)]);
});

test('work stops when its client has gone', async () => {
  const { clock, timed } = setUp();
  const client = new AbortController();
  const running = timed(user('a'), 1_000_000, client.signal);
  await hasSettled(running);
  client.abort();
  const stopped_ms = clock.now_ms;
  await assert.rejects(running, /disconnected/);
  assert.ok(clock.now_ms <= stopped_ms + 1);
});

test('an answer may not grow beyond its limit', async () => {
  const { pace } = setUp(memory).open(user('a'));
  await pace(900);
  await pace(-500);
  await pace(500);
  await assert.rejects(pace(1), { name: 'AnswerTooLarge' });
});

test('large answers wait for memory, while the oldest, small ones and those that are being sent go on', async () => {
  const { open } = setUp(memory);
  const [oldest, same_caller, other] = [open(user('a')), open(user('a')), open(user('b'))];
  await oldest.pace(800);
  const second = same_caller.pace(20);
  assert.equal(await hasSettled(second), false);
  await other.pace(150);
  const third = other.pace(100);
  assert.equal(await hasSettled(third), false);
  await oldest.pace(100);
  await other.pace();
  await open(user('c')).pace(90);
  await open(user('a')).pace(5);
  await open(admin).pace(900);
  oldest.close();
  await Promise.all([second, third]);
});

test('a request that waits for memory times out', async () => {
  const { clock, open } = setUp(memory);
  await open(user('a')).pace(800);
  const waiting = open(user('a')).pace(20);
  assert.equal(await hasSettled(waiting), false);
  clock.now_ms += 31_000;
  await assert.rejects(waiting, { name: 'Overloaded', is_own: false });
});
