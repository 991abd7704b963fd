/** The faults that the rounds of the two-site test inject, and the moments at which they do so. */

import { readdirSync } from 'node:fs';
import { labPowerOffAll, labPowerOn } from '../../../../cli/lab/faults.ts';
import type { Job, OpInput } from '../../../../src/config/model.ts';
import {
  commandLine,
  killAgent,
  type Lab,
  leaderOf,
  sleep,
  submit,
  waitForJob,
  waitUntil,
} from '../../../cluster/support.ts';
import { guestProcesses } from '../../../cluster/support-guest.ts';
import type { Dice } from '../../../walk/dice.ts';
import type { SiteName } from '../../support/site-relay.ts';
import { other, replicasAt, type World } from './world.ts';

export const powerOff = (lab: Lab): Promise<void> =>
  labPowerOffAll(
    lab,
    lab.nodes.map(({ name }) => name),
  );
export const powerOn = (lab: Lab): Promise<unknown> =>
  Promise.all(lab.nodes.map(({ name }) => labPowerOn(lab, name)));

export async function heal({ relay, prod, dr }: World): Promise<void> {
  relay.heal();
  await Promise.all([powerOn(prod), powerOn(dr)]);
}

const faults: Readonly<Record<string, (world: World, lab: Lab, leader: string) => unknown>> = {
  'the link is reset': ({ relay }) => relay.cut('reset'),
  'the link goes silent': ({ relay }) => relay.cut('silent'),
  "the leader's agent dies": (_world, lab, leader) => killAgent(lab, leader),
  'the leader loses power': (_world, lab, leader) => labPowerOffAll(lab, [leader]),
  'all hosts lose power': (_world, lab) => powerOff(lab),
};

/** Whether a qemu-nbd has a disk of the standby site open for writing. */
function isLoading(world: World): boolean {
  const { dir } = world[other(world.primary)];
  const commands = readdirSync('/proc')
    .filter(Number)
    .map((pid) => commandLine(Number(pid)).join(' '));
  return commands.some((line) => line.includes('--discard=unmap') && line.includes(dir));
}

const hasStopped = (world: World): boolean =>
  world.guests.some(({ name }) => guestProcesses(world[world.primary], name).length === 0);

const moments = {
  'a transfer': (world, sent_bytes) => world.relay.bytes[other(world.primary)] > sent_bytes + 200_000,
  'a load': isLoading,
  'the shutdown': hasStopped,
  'the last load': (world) => hasStopped(world) && isLoading(world),
  'the handover': async (world) =>
    (await replicasAt(world[world.primary])).some(({ role }) => role === 'standby'),
} satisfies Record<string, (world: World, sent_bytes: number) => boolean | Promise<boolean>>;

export type Moment = keyof typeof moments;
export const all_moments = Object.keys(moments) as readonly Moment[];

/**
 * Submits a job, and injects a random fault at one of the given moments, or else when the job has ended. The
 * fault lasts until it is healed.
 */
export async function strikeDuring(
  world: World,
  dice: Dice,
  site: SiteName,
  op: OpInput,
  among: readonly Moment[],
): Promise<{ readonly ended: Promise<Job> }> {
  const [moment, fault] = [dice.pick(among), dice.pick(Object.keys(faults))];
  const victim = dice.pick([world.primary, other(world.primary)]);
  const leader = await leaderOf(world[victim]);
  const sent_bytes = world.relay.bytes[other(world.primary)];
  const [job] = await submit(world[site], 'n1', [{ ops: [op] }]);
  const ended = waitForJob(world[site], 'n1', job!, 300_000);
  let is_over = false;
  void Promise.allSettled([ended]).then(() => {
    is_over = true;
  });
  await waitUntil(() => is_over || moments[moment](world, sent_bytes), moment, 120_000, 40);
  await sleep(dice.pick([0, 0, 100, 300]));
  world.say(`${is_over ? 'after the job' : `during ${moment}`}, at ${victim}: ${fault}`);
  await faults[fault]!(world, world[victim], leader);
  return { ended };
}

/**
 * Heals the fault after a random time, and waits for the job. The longest outage exceeds both a lease and the
 * link's timeout.
 */
export async function healLater(world: World, dice: Dice, ended: Promise<Job>): Promise<void> {
  await Promise.race([ended, sleep(dice.pick([200, 2_000, 12_000]))]);
  await heal(world);
  const { status, ops } = await ended;
  world.say(`the job ended with ${status}: ${JSON.stringify(ops[0]!.result)}`);
}
