/**
 * The swarm, eight minutes of it: consensus alone, and beside it whole agents, in small clusters and then in those of up to
 * 50 hosts. Then one run of 200 hosts. What fails ends with the line that replays it.
 *
 * The seeds are drawn from SKEIN_TEST_SEED: others with every change of the code, the same ones in the same order wherever
 * it is tested. `SKEIN_SWARM_BASE=new` draws others until the time is over, and `SKEIN_SWARM_BASE=0x…` takes those again.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Ended, runSimulator, swarmSeconds } from './budgeted.ts';

const seconds = swarmSeconds();
const wanted = process.env['SKEIN_SWARM_BASE'] ?? process.env['SKEIN_TEST_SEED'] ?? '1';
const base = String((wanted === 'new' ? Date.now() : Number(wanted)) >>> 0);
/** A run that was begun within the budget is finished: on a busy machine it may take a while. */
const grace_s = 400;
const big_hosts = 200;
/** Others take five times as long to come together again: those are for who asks for seeds. */
const big_seed = process.env['SKEIN_SWARM_BASE'] === undefined ? '31516898' : base;
const big_limit_s = 900;

/** The line in which it sums itself up. */
function assertWell({ code, signal, tail }: Ended, summed: RegExp): string {
  assert.equal(code, 0, `ended with ${signal ?? code}\n${tail.join('\n')}`);
  const line = tail.findLast((one) => summed.test(one));
  assert.ok(line !== undefined, `no line like ${summed}\n${tail.slice(-5).join('\n')}`);
  return line;
}

/** @param seeds that eight minutes hold on two slow processors: a faster machine judges the same, only sooner */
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

test(`${big_hosts} hosts join, run under load and faults for a while, and come together again`, {
  timeout: (big_limit_s + 30) * 1000,
}, async (t) => {
  const args = ['--nodes', String(big_hosts), '--minutes', '0.25', '--seed', big_seed];
  const ended = await runSimulator(['sim/run-cluster.ts', ...args], big_limit_s);
  t.diagnostic(assertWell(ended, /simulated hours in/));
});
