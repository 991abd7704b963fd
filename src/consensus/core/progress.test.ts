/** Tests the leader's flow control for a single follower. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Progress } from './progress.ts';

const window = { max_inflight: 3, max_inflight_bytes: 100 };

test('in the probe state, the leader sends one append and waits for an answer or a heartbeat', () => {
  const progress = new Progress(2, 6, 0, window);
  assert.equal(progress.paused, false);
  progress.sent(7, 10, 0);
  assert.equal(progress.paused, true);
  assert.equal(progress.next, 6, 'a probe is not optimistic');
  progress.resume();
  assert.equal(progress.paused, false);
  assert.equal(progress.rejected(5, 2), true);
  assert.equal(progress.next, 3);
  assert.equal(progress.rejected(5, 1), false, 'an answer to the probe before');
  assert.equal(progress.acknowledged(2), true);
  assert.equal(progress.state, 'replicate');
});

test('in the replicate state, unacknowledged appends are limited by count and by bytes', () => {
  const progress = new Progress(2, 1, 0, window);
  progress.acknowledged(0);
  for (const last of [1, 2, 3]) progress.sent(last, 1, 0);
  assert.equal(progress.paused, true);
  progress.acknowledged(2);
  assert.equal(progress.paused, false);
  progress.sent(4, 99, 0);
  assert.equal(progress.paused, true, '100 bytes under way');
  progress.acknowledged(4);
  assert.equal(progress.paused, false);
  assert.equal(progress.match, 4);
});

test('a rejection ends the replicate state, unless the rejection is stale', () => {
  const progress = new Progress(2, 1, 0, window);
  progress.acknowledged(3);
  progress.sent(6, 1, 0);
  assert.equal(progress.rejected(3, 1), false);
  assert.equal(progress.rejected(6, 4), true);
  assert.deepEqual([progress.state, progress.next, progress.match], ['probe', 4, 3]);
  assert.equal(progress.rejected(3, 0), false, 'it lost what it acknowledged: no storm of probes');
});

test('the snapshot state ends when the transfer fails or its acknowledgement is overdue', () => {
  const progress = new Progress(2, 5, 0, window);
  progress.awaitSnapshot(20);
  progress.resume();
  assert.equal(progress.paused, true);
  assert.equal(progress.snapshotSent(false, 0), true);
  assert.deepEqual([progress.state, progress.next, progress.paused], ['probe', 1, true]);
  assert.equal(progress.snapshotSent(true, 0), false);
  progress.awaitSnapshot(20);
  progress.tick(1_000, 10);
  assert.equal(progress.state, 'snapshot', 'nobody said it was taken');
  progress.snapshotSent(true, 1_000);
  progress.tick(1_010, 10);
  assert.equal(progress.state, 'snapshot');
  progress.tick(1_011, 10);
  assert.deepEqual([progress.state, progress.next], ['probe', 21]);
});

test('a closed connection returns the follower to the probe state', () => {
  const progress = new Progress(2, 1, 0, window);
  progress.acknowledged(3);
  progress.sent(9, 1, 0);
  progress.interrupted();
  assert.deepEqual([progress.state, progress.next, progress.paused], ['probe', 4, false]);
});

test('alternating late rejections and acknowledgements do not keep resending full windows', () => {
  const progress = new Progress(2, 1, 0, { max_inflight: 64, max_inflight_bytes: 1 << 20 });
  const fill = () => {
    let count = 0;
    for (; !progress.paused; count++) progress.sent(progress.next, 1, 0);
    return count;
  };
  const bursts = Array.from({ length: 5 }, () => {
    progress.rejected(30, 0);
    progress.acknowledged(0);
    return fill();
  });
  assert.deepEqual(bursts, [64, 64, 64, 1, 1]);
  progress.resume();
  assert.equal(fill(), 63);
});
