/**
 * The swarm, eight minutes of it: consensus alone, and beside it whole agents, in small clusters and then in
 * those of up to 50 hosts. What fails ends with the line that replays it.
 *
 * The seeds are drawn from SKEIN_TEST_SEED: others with every change of the code, the same ones in the same
 * order wherever it is tested. `SKEIN_SWARM_BASE=new` draws others until the time is over, and
 * `SKEIN_SWARM_BASE=0x…` takes those again.
 */
import { test } from 'node:test';
import { assertWell, type Ended, runSimulator, swarmBase, swarmSeconds } from './budgeted.ts';

const seconds = swarmSeconds();
const base = swarmBase();
/** A run that was begun within the budget is finished: on a busy machine it may take a while. */
const grace_s = 400;

/**
 * @param seeds that eight minutes hold on two slow processors: a faster machine judges the same, only sooner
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
