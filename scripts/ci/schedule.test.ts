import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { Row } from '../../test/plan.ts';
import { type Choice, secondsOf } from './choose.ts';
import { runQueue } from './schedule.ts';
import { status } from './testing/fixtures.ts';

function choice(
  path: string,
  seconds: number,
  row: Partial<Row> = {},
  why: Choice['why'] = 'oldest',
): Choice {
  return { ...status(path, row, { seconds }), why };
}

/** Runs a queue in virtual time, and returns what was started or installed, and when. */
async function eventsOf(queue: readonly Choice[], budget_s = 1_000): Promise<readonly string[]> {
  const events: string[] = [];
  const running: { ends: number; end(): void }[] = [];
  let now = 0;
  const done = runQueue(queue, {
    mayStart: (each) => now + secondsOf(each) <= budget_s,
    install: (needs) => void events.push(`${needs.join('+')} at ${now}`),
    run(each) {
      events.push(`${each.file.path} at ${now}`);
      return new Promise((end) => running.push({ ends: now + secondsOf(each), end }));
    },
  });
  for (await setImmediate(); running.length > 0; await setImmediate()) {
    const first = running.sort((a, b) => a.ends - b.ends).shift()!;
    now = first.ends;
    first.end();
  }
  await done;
  return events;
}

test('two files run at once, but none beside one that must be alone', async () => {
  const queue = [
    choice('a', 10),
    choice('b', 30),
    choice('c', 10),
    choice('alone', 10, { alone: true }),
    choice('d', 10),
  ];
  assert.deepEqual(await eventsOf(queue), ['a at 0', 'b at 0', 'c at 10', 'alone at 30', 'd at 40']);
});

test('a need is installed once, while nothing runs, and only for a file that starts', async () => {
  const ceph = { needs: ['ceph'] } as const;
  const queue = [
    choice('a', 10),
    choice('browser', 2_000, { needs: ['chromium'] }),
    choice('b', 10, ceph),
    choice('c', 10, ceph),
  ];
  assert.deepEqual(await eventsOf(queue), ['a at 0', 'ceph at 10', 'b at 10', 'c at 10']);
});

test('the needs of the whole gate are installed before its first file', async () => {
  const queue = [choice('a', 10, {}, 'gate'), choice('b', 10, { needs: ['fuse', 'qemu10'] }, 'gate')];
  assert.deepEqual(await eventsOf(queue), ['fuse+qemu10 at 0', 'a at 0', 'b at 0']);
});

test('a file that no longer fits after its wait is left out, and a shorter one still runs', async () => {
  const queue = [choice('first', 100, { alone: true }), choice('long', 100), choice('short', 10)];
  assert.deepEqual(await eventsOf(queue, 150), ['first at 0', 'short at 100']);
});
