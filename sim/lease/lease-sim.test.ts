/**
 * Tests the rules for leases, fencing and repair together, over random histories of network cuts, freezes,
 * crashes, reboots and elections. No protected instance may ever run twice. To show that the test is
 * sensitive, leaving out any one rule (a mutant) must cause a double run.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { doubleRuns } from '../../src/node/cluster/ha/testing/oracle.ts';
import { runHistory } from './run-history.ts';
import type { Variant } from './world.ts';

const histories = 2000;
/** The number of histories within which each mutant must cause a double run. */
const mutant_histories = 4000;

test(`no guest runs twice in ${histories} histories, which reach all rare states`, () => {
  const reached = new Map<string, number>();
  for (let seed = 1; seed <= histories; seed += 1) {
    const { events, marks } = runHistory(seed, 'none');
    for (const [name, count] of marks) reached.set(name, (reached.get(name) ?? 0) + count);
    assert.deepEqual(
      doubleRuns(events),
      [],
      `seed ${seed}: runHistory(${seed}, 'none', console.log) replays it`,
    );
  }
  const rare = [
    'keeper killed',
    'keeper froze',
    'keeper thawed',
    'keeper frozen',
    'resumed',
    'failover by horizon',
    'failover by boot',
    'reboot',
    'adopted',
    'storm',
    'guest stuck',
    'watchdog starved',
    'failover by released',
  ];
  for (const name of rare)
    assert.ok((reached.get(name) ?? 0) >= 50, `'${name}' was reached ${reached.get(name) ?? 0} times`);
});

test('the same seed gives the same history', () => {
  assert.deepEqual(runHistory(7, 'none'), runHistory(7, 'none'));
});

const mutants: readonly Exclude<Variant, 'none'>[] = [
  'grant-without-round',
  'lease-from-reply',
  'new-leader-does-not-wait',
  'short-wait',
  'index-not-applied',
  'grant-while-loss-proposed',
  'epoch-survives-reboot',
  'petted-past-the-end',
  'wait-with-one-w',
  'released-before-it-is-gone',
  'started-after-its-release',
];

for (const mutant of mutants) {
  test(`the mutant ${mutant} makes a guest run twice`, () => {
    for (let seed = 1; seed <= mutant_histories; seed += 1) {
      if (doubleRuns(runHistory(seed, mutant).events).length > 0) return;
    }
    assert.fail(`${mutant} survived ${mutant_histories} histories`);
  });
}
