/**
 * A migration is interrupted at each entry of its job, one after the other. Only a leader can die at an exact
 * entry (src/node/base/host/crash-point.ts), so the host that is to be struck is given the lead first. Needs
 * agents with SKEIN_TEST=1.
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

/** Shares no factor with the number of blows: neighbouring entries get different kinds. */
const stride = 3;
const death_timeout_ms = 60_000;
const death_look_ms = 2;

/** Submits the job with its leader armed. @param entry null: it only counts */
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

/** Answers its entries. */
async function undisturbed(world: World, guest: GuestName): Promise<readonly string[]> {
  const { job, via, leader } = await begin(world, guest, null, blows[0]!);
  const { status, ops } = await waitForJob(world.lab, via, job);
  assert.equal(status, 'success', JSON.stringify(ops[0]?.result));
  const { seen } = await world.lab.node(leader).call('test.crash', { job, entry: null, moment: 'before' });
  assert.match(seen.at(-1) ?? '', /job-end/, `${leader} did not lead to the end`);
  await allWell(world);
  return seen;
}

/** Answers what came of it. */
async function interrupted(world: World, guest: GuestName, entry: number, blow: Blow): Promise<string> {
  const { lab } = world;
  const { judge } = world.recorders[guest];
  const { starts } = judge;
  const { job, via, leader, agent } = await begin(world, guest, entry, blow);
  await waitUntil(() => !isAlive(agent), `the agent of ${leader} to die`, death_timeout_ms, death_look_ms);
  if (blow.loses === 'power') await labPowerOff(lab, leader);
  // The job has to come to an end without that host.
  const { status, ops } = await waitForJob(lab, via, job);
  await healAll(lab);
  await allWell(world);
  assert.deepEqual(await breachesOf(world), []);
  const anew = judge.starts > starts;
  const outcome = `${status === 'success' ? status : JSON.stringify(ops[0]?.result)}${anew ? ', begun anew' : ''}`;
  // A scaled lease may be over before the next agent is up.
  if (blow.loses === 'agent' && lab.record.lease === 'default') assert.equal(outcome, 'success');
  return outcome;
}

/** One of the blows for each entry; which one is drawn. @param only no others */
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
  // Nothing is left that stands in the way of the next one.
  await undisturbed(world, guest);
}
