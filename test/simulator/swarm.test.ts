/**
 * Runs the simulators for eight minutes: consensus alone and, in parallel, whole agents, first in small
 * clusters and then with up to 50 hosts. A failure prints the command that replays it.
 *
 * The seeds derive from SKEIN_TEST_SEED. They differ with every change of the code, but are the same on every
 * machine. `SKEIN_SWARM_BASE=new` draws new seeds until the time is up, and `SKEIN_SWARM_BASE=0x…` repeats
 * those.
 */
import { test } from 'node:test';
import { assertWell, type Ended, runSimulator, swarmBase, swarmSeconds } from './budgeted.ts';

const seconds = swarmSeconds();
const base = swarmBase();
/** A run that was begun within the budget is finished: on a busy machine it may take a while. */
const grace_s = 400;

/**
 * Runs a simulator for `share` of the time budget.
 * @param seeds The number of seeds that fit into the budget on two slow CPUs. A faster machine runs the same
 * seeds and finishes sooner.
 */
function runFor(share: number, seeds: number, ...args: readonly string[]): Promise<Ended> {
  const most = process.env['SKEIN_SWARM_BASE'] === undefined ? ['--seeds', String(seeds)] : [];
  return runSimulator([...args, ...most, '--budget', String(share * seconds)], share * seconds + grace_s);
}

test('the swarm keeps every promise', { timeout: (seconds + grace_s + 30) * 2000 }, async (t) => {
  t.diagnostic(`base ${base}`);
  const agents = ['sim/run-cluster.ts', '--seed', base];
  const beside = runFor(1, 1_000, 'sim/run-raft.ts', '--base', base);
  const judge = (name: string, ended: Promise<Ended>, summed = /simulated hours in/) =>
    t.test(name, async (part) => part.diagnostic(assertWell(await ended, summed)));
  await judge('whole agents, 3 to 7', runFor(0.6, 30, ...agents, '--minutes', '10'));
  await judge('whole agents, 8 to 50', runFor(0.4, 10, ...agents, '--minutes', '2', '--nodes', '8-50'));
  await judge('consensus alone', beside, /^simulated \d+ s/);
});
