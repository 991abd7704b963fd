/**
 * Runs the cluster simulator with a few fixed seeds. Also tests that the same seed gives the same run, and
 * that the oracles (the invariant checkers) detect violations.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Oracles } from './oracles/oracles.ts';
import { runSeed } from './runs/run-seed.ts';
import { VirtualTime } from './virtual-time.ts';

const turn = (next: () => void) => void setImmediate(next);

test('the same seed gives an identical run', async () => {
  const run = (seed: number) => runSeed({ seed, nodes: 3, minutes: 1, protection_changes: false, turn });
  const first = await run(11);
  const second = await run(11);
  assert.equal(first.hash, second.hash);
  assert.equal(first.lines, second.lines);
  assert.equal(first.events, second.events);
  assert.notEqual((await run(12)).hash, first.hash);
});

for (const [seed, nodes] of [
  [1, 3],
  [2, 4],
  [3, 5],
  [4, 7],
] as const) {
  test(`seed ${seed}: ${nodes} hosts keep all invariants under load and faults, and converge`, async () => {
    const { jobs, marks } = await runSeed({ seed, nodes, minutes: 2, protection_changes: false, turn });
    assert.ok(jobs > 5, `${jobs} jobs`);
    for (const mark of [
      'drill: worked again despite a partial fault',
      'drill: prediction compared',
      'drill: protection compared',
    ] as const)
      assert.ok(marks.count(mark) > 0, mark);
  });
}

test('guests get devices under faults, and a host with a tied guest can be reinstalled', async () => {
  const options = { seed: 132, nodes: 4, minutes: 1.5, protection_changes: false, devices: true, turn };
  const { marks } = await runSeed(options);
  assert.ok(marks.count('guest got devices') >= 5, `${marks.count('guest got devices')} starts with devices`);
  assert.ok(marks.count('reinstalled host took its place') > 0);
});

test('virtual timers fire in order of time, then of creation, and promises settle between them', async () => {
  const time = new VirtualTime(turn);
  const seen: string[] = [];
  const say = (what: string) => () => {
    seen.push(what);
    void Promise.resolve()
      .then(() => undefined)
      .then(() => seen.push(`${what}+`));
  };
  time.after(5, say('c'));
  time.after(2, say('a'));
  time.after(2, say('b'));
  time.after(3, say('never'))();
  for (let i = 0; i < 200; i += 1) time.after(10 + ((i * 37) % 100), () => seen.push(`${time.now_ms}`));
  assert.equal(await time.run(1000), false);
  assert.deepEqual(seen.slice(0, 6), ['a', 'a+', 'b', 'b+', 'c', 'c+']);
  const rest = seen.slice(6).map(Number);
  assert.equal(rest.length, 200);
  assert.deepEqual(
    rest,
    rest.toSorted((a, b) => a - b),
  );
  assert.equal(time.now_ms, 1000);
});

test('the oracles report a guest that runs twice, a reused job ID and a duplicate master IP', async () => {
  const time = new VirtualTime(turn);
  const breaches: string[] = [];
  const oracles = new Oracles(time, (what) => breaches.push(what));
  oracles.runs('a', 'web', true);
  oracles.runs('a', 'web', false);
  oracles.runs('b', 'web', true);
  oracles.jobAcknowledged(1, 'x');
  oracles.jobAcknowledged(1, 'x');
  oracles.address('a', true);
  oracles.address('b', true);
  await time.run(1000);
  oracles.address('a', false);
  await time.run(10_000);
  assert.equal(breaches.length, 0, breaches.join());
  oracles.runs('a', 'web', true);
  oracles.jobAcknowledged(1, 'y');
  oracles.address('a', true);
  await time.run(10_000);
  assert.deepEqual(
    breaches.map((breach) => breach.slice(0, 2)),
    ['O1', 'O3', 'O4'],
  );
});
