/**
 * Tests that replaying the recorded acts (faults and requests) of a simulation reproduces its trace exactly.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TimedAct } from './acts.ts';
import { runSeed } from './runs/run-seed.ts';

const turn = (next: () => void) => void setImmediate(next);

// With these seeds, no act falls into the same millisecond as an operation on a register. A recording does
// not keep the order of two such events.
for (const [seed, nodes] of [
  [21, 3],
  [24, 4],
] as const) {
  test(`seed ${seed}: what was recorded, through JSON and back, gives the same run`, async () => {
    const options = { seed, nodes, minutes: 3, protection_changes: false, turn };
    const acts: TimedAct[] = [];
    const first = await runSeed({ ...options, record: (timed) => acts.push(timed) });
    const play = JSON.parse(JSON.stringify(acts)) as TimedAct[];
    const second = await runSeed({ ...options, play });
    assert.equal(second.hash, first.hash);
    const kinds = new Set(acts.map(({ act }) => act.do));
    assert.ok(kinds.size >= 5, [...kinds].join());
    // Only the submitted jobs are replayed, because an arbitrary subset of the acts might leave a host off
    // for good.
    const without = await runSeed({ ...options, play: play.filter(({ act }) => act.do === 'submit') });
    assert.notEqual(without.hash, first.hash);
  });
}
