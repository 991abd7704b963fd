import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PacedEvents } from './paced-events.ts';
import { unpaced } from './request-scheduler.ts';

const never = new Promise<never>(() => undefined);

test('events are sent later, in order, and before the result', async () => {
  const sent: string[] = [];
  const events = new PacedEvents<string>(unpaced, (event) => sent.push(event));
  for (const event of ['a1', 'b1', 'a2', 'c1']) events.add(event, (older) => older[0] === event[0]);
  assert.equal(sent.length, 0);
  assert.equal(await events.until(Promise.resolve('result')), 'result');
  assert.deepEqual(sent, ['b1', 'a2', 'c1']);
});

test('a stream that cannot keep up ends with an error instead of losing events', async () => {
  const stuck = new PacedEvents<number>(
    () => never,
    () => assert.fail(),
  );
  for (let at = 0; at < 30_000; at++) stuck.add(at);
  await assert.rejects(stuck.until(never), /too busy to send all events/);
  const refused = new PacedEvents<number>(
    () => Promise.reject(new Error('no slice')),
    () => assert.fail(),
  );
  refused.add(1);
  await assert.rejects(refused.until(Promise.resolve()), /no slice/);
});
