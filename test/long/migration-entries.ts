/**
 * Interrupts a migration at each Raft entry of its job in turn. Only a leader can crash at an exact entry
 * (src/node/base/host/crash-point.ts), so the host that should fail is made the leader first. The agents must
 * run with SKEIN_TEST=1.
 */
import assert from 'node:assert/strict';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { isAlive } from '../../cli/lab/proc.ts';
import { nextJob } from '../cluster/jobs-support.ts';
import { findAgent, othersThan, submit, waitForJob, waitUntil } from '../cluster/support.ts';
import { giveLead } from './lead.ts';
import { allWell, breachesOf, type GuestName, healAll, placeOf, type World } from './record-world.ts';
import type { Round } from './round.ts';

const blows = (['before', 'after'] as const).flatMap((moment) =>
  (['source', 'target'] as const).flatMap((side) =>
    (['agent', 'power'] as const).map((loses) => ({ moment, side, loses })),
  ),
);
type Blow = (typeof blows)[number];

/**
 * The step through `blows` from one entry to the next. It is coprime to their number, so consecutive entries
 * get different kinds of fault.
 */
const stride = 3;
const death_timeout_ms = 60_000;
const death_poll_ms = 2;

/**
 * Submits the migration, with the leader set to crash at `entry`.
 * @param entry If null, the leader does not crash, and only records the entries.
 */
async function begin({ lab }: World, guest: GuestName, entry: number | null, { side, moment }: Blow) {
  const { home, second } = await placeOf(lab, guest);
  const target = second || othersThan(lab, home)[0]!;
  const [via = ''] = othersThan(lab, home, target);
  const leader = side === 'source' ? home : target;
  await giveLead(lab, leader);
  const agent = await waitUntil(() => findAgent(lab, leader), `an agent on ${leader}`);
  const job = await nextJob(lab, via);
  await lab.node(leader).call('test.crash', { job, entry, moment });
  const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: guest, target_node: target };
  assert.deepEqual(await submit(lab, via, [{ ops: [op] }]), [job], 'another job came between');
  return { job, via, leader, agent };
}

/** Runs a migration without a fault, and returns the labels of its Raft entries. */
async function undisturbed(world: World, guest: GuestName): Promise<readonly string[]> {
  const { job, via, leader } = await begin(world, guest, null, blows[0]!);
  const { status, ops } = await waitForJob(world.lab, via, job);
  assert.equal(status, 'success', JSON.stringify(ops[0]?.result));
  const { seen } = await world.lab.node(leader).call('test.crash', { job, entry: null, moment: 'before' });
  assert.match(seen.at(-1) ?? '', /job-end/, `${leader} did not lead to the end`);
  await allWell(world);
  return seen;
}

/** Runs a migration with a fault at `entry`, and returns a description of the outcome. */
async function interrupted(world: World, guest: GuestName, entry: number, blow: Blow): Promise<string> {
  const { lab } = world;
  const { judge } = world.recorders[guest];
  const { starts } = judge;
  const { job, via, leader, agent } = await begin(world, guest, entry, blow);
  await waitUntil(() => !isAlive(agent), `the agent of ${leader} to die`, death_timeout_ms, death_poll_ms);
  if (blow.loses === 'power') await labPowerOff(lab, leader);
  // The job must end while that host is still down.
  const { status, ops } = await waitForJob(lab, via, job);
  await healAll(lab);
  await allWell(world);
  assert.deepEqual(await breachesOf(world), []);
  const restarted = judge.starts > starts;
  const outcome = `${status === 'success' ? status : JSON.stringify(ops[0]?.result)}${restarted ? ', begun anew' : ''}`;
  // Require success only with the default lease, because a shortened lease may expire before the next agent
  // has started.
  if (blow.loses === 'agent' && lab.record.lease === 'default') assert.equal(outcome, 'success');
  return outcome;
}

/**
 * Interrupts one migration at each entry, each time with one kind of fault, starting with a random kind.
 * @param only If given, the host loses only its agent, or only its power.
 */
export async function interruptEachEntry(
  { world, random, say }: Round,
  guest: GuestName,
  only?: Blow['loses'],
): Promise<void> {
  const some = blows.filter(({ loses }) => loses === (only ?? loses));
  const first = Math.floor(random() * blows.length);
  for (const [entry, label] of (await undisturbed(world, guest)).entries()) {
    const blow = some[(first + stride * entry) % some.length]!;
    say(`\n  the ${blow.side} loses its ${blow.loses} ${blow.moment} entry ${entry} (${label})`);
    say(await interrupted(world, guest, entry, blow));
  }
  // A final migration without a fault shows that nothing is left that would block it.
  await undisturbed(world, guest);
}
