import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { LockRequest } from '../../config/model.ts';
import { createLockTable, max_overtakes, mergeLocks } from './locks.ts';

const shared = (name: string): LockRequest => ({ name, exclusive: false });
const exclusive = (name: string): LockRequest => ({ name, exclusive: true });

test('several jobs can share a lock, but an exclusive lock has one holder', () => {
  const table = createLockTable();
  table.request(1, 0, [shared('cluster'), shared('node/a')]);
  table.request(2, 0, [shared('cluster'), shared('node/a')]);
  table.request(3, 0, [shared('cluster'), exclusive('node/a')]);
  table.request(4, 0, [shared('cluster'), exclusive('node/b')]);
  assert.deepEqual(table.grant(10), [1, 2, 4]);
  assert.deepEqual(table.blockers(3), [
    { job: 1, lock: 'node/a' },
    { job: 2, lock: 'node/a' },
  ]);
  table.release(1);
  assert.deepEqual(table.grant(10), []);
  table.release(2);
  assert.deepEqual(table.grant(10), [3]);
});

test('a job that waits for an exclusive lock is not starved by later shared requests', () => {
  const table = createLockTable();
  table.request(1, 0, [shared('cluster')]);
  assert.deepEqual(table.grant(10), [1]);
  table.request(2, 0, [exclusive('cluster')]);
  table.request(3, 0, [shared('cluster')]);
  assert.deepEqual(table.grant(10), []);
  assert.deepEqual(
    table.blockers(3).map((each) => each.job),
    [2],
  );
  table.release(1);
  assert.deepEqual(table.grant(10), [2]);
  table.release(2);
  assert.deepEqual(table.grant(10), [3]);
});

test('a job that waits for one of its locks holds none of them', () => {
  const table = createLockTable();
  table.request(1, 0, [exclusive('instance/a')]);
  table.grant(1);
  table.request(2, 0, [exclusive('instance/a'), exclusive('instance/b')]);
  assert.deepEqual(table.grant(1), []);
  assert.deepEqual(table.held(), [{ job: 1, lock: 'instance/a', exclusive: true }]);
});

test('locks are granted by priority and then by job ID, up to the number of free slots', () => {
  const table = createLockTable();
  for (const [job, priority] of [
    [1, 10],
    [2, 0],
    [3, 0],
    [4, -10],
  ] as const)
    table.request(job, priority, [shared('cluster')]);
  assert.deepEqual(table.grant(2), [4, 2]);
  table.request(1, -20, [shared('cluster')]);
  assert.deepEqual(table.grant(1), [1]);
});

test('a job that more urgent ones keep overtaking is served in the end', () => {
  const table = createLockTable();
  table.request(1, -10, [exclusive('node/a')]);
  assert.deepEqual(table.grant(1), [1]);
  table.request(2, 10, [exclusive('node/a')]);
  let running = 1;
  let rounds = 0;
  for (; running !== 2 && rounds < max_overtakes * 2; rounds++) {
    table.request(rounds + 3, -10, [exclusive('node/a')]);
    table.release(running);
    running = table.grant(1)[0]!;
  }
  assert.equal(running, 2);
  assert.equal(rounds, max_overtakes + 1);
});

test('a running job can retake its locks, and a conflicting retake throws', () => {
  const table = createLockTable();
  table.retake(1, [exclusive('node/a')]);
  assert.throws(() => table.retake(2, [shared('node/a')]), /job 2 takes node\/a, which job 1 holds/);
  assert.throws(() => table.request(1, 0, []), /job 1 asks again/);
});

test('requests for the same lock are merged, and the exclusive one wins', () => {
  assert.deepEqual(mergeLocks([shared('b'), exclusive('a'), shared('a')]), [exclusive('a'), shared('b')]);
});

test('with random jobs, an exclusive lock never has a second holder, and every job is served', async () => {
  const request = fc.record({
    name: fc.constantFrom('cluster', 'node/a', 'node/b', 'instance/x'),
    exclusive: fc.boolean(),
  });
  const job = fc.record({
    priority: fc.constantFrom(-10, 0, 10),
    locks: fc.array(request, { minLength: 1, maxLength: 3 }),
    release: fc.nat(5),
  });
  await fc.assert(
    fc.property(
      fc.array(job, { minLength: 1, maxLength: 40 }),
      fc.integer({ min: 1, max: 5 }),
      (jobs, slots) => {
        const table = createLockTable();
        const running: number[] = [];
        const served = new Set<number>();
        const check = (): void => {
          for (const one of table.held()) {
            const others = table.held().filter((each) => each.lock === one.lock && each.job !== one.job);
            assert.ok(!one.exclusive || others.length === 0, `${one.lock} of job ${one.job} is not alone`);
          }
        };
        const step = (releases: number): void => {
          for (let n = 0; n < releases && running.length > 0; n++) table.release(running.shift()!);
          for (const granted of table.grant(slots - running.length)) {
            assert.ok(!served.has(granted));
            served.add(granted);
            running.push(granted);
          }
          check();
        };
        jobs.forEach(({ priority, locks, release }, position) => {
          table.request(position + 1, priority, locks);
          step(release);
        });
        for (let n = 0; n <= jobs.length; n++) step(slots);
        assert.equal(served.size, jobs.length);
        assert.equal(table.waiting, 0);
      },
    ),
    { numRuns: 1_000 },
  );
});

test('guest starts overtake a job that waits for their node at most max_overtakes times', () => {
  const table = createLockTable();
  const node = (exclusive) => [{ name: 'node/n1', exclusive }];
  table.retake(1, node(false));
  table.request(2, 0, node(true));
  table.request(3, 0, node(false));
  let passed = 0;
  for (let job = 4; job < 4 + 2 * max_overtakes; job++) {
    table.request(job, 0, node(false), true);
    passed += table.grant(10).length;
    table.release(job);
  }
  assert.equal(passed, max_overtakes);
  table.release(1);
  assert.deepEqual(table.grant(10), [2]);
});

test('a job borrows only free locks, and keeps them until it borrows others or ends', () => {
  const table = createLockTable();
  table.request(1, 0, [shared('node/a')]);
  table.request(2, 0, [exclusive('node/b')]);
  assert.deepEqual(table.grant(10), [1, 2]);
  assert.deepEqual(table.borrow(1, ['node/a', 'node/b', 'node/c', 'node/d']), ['node/b']);
  table.request(3, 0, [exclusive('node/c')]);
  table.request(4, 0, [exclusive('node/d')]);
  table.request(5, 0, [exclusive('node/a')]);
  assert.deepEqual(table.grant(10), []);
  table.borrow(1, ['node/c']);
  assert.deepEqual(table.grant(10), [4], 'the job keeps the lock that it has requested');
  table.borrow(1, ['node/a', 'node/c']);
  table.drop(1, ['node/a']);
  assert.deepEqual(table.grant(10), [], 'a borrowed lock outlasts the release of the requested one');
  table.release(1);
  assert.deepEqual(table.grant(10), [3, 5]);
});
