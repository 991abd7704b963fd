/**
 * Sets up two labs of three nodes that replicate two record guests, and has the helpers that the rounds of
 * the two-site test share.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { isFinal } from '../../../../src/config/jobs/job-status.ts';
import type { OpInput, OpStatus } from '../../../../src/config/model.ts';
import type { ReplicaStatus } from '../../../../src/node/local/sites/status/status-types.ts';
import {
  allMembers,
  type CleanUp,
  type Lab,
  rows,
  submitAndWait,
  waitForVoters,
  waitUntil,
} from '../../../cluster/support.ts';
import { Judge, Recorder } from '../../../long/recorder.ts';
import { skein } from '../../support/record-backups.ts';
import type { SiteName } from '../../support/site-relay.ts';
import { type TwoSites, withTwoSites } from '../../support/two-sites.ts';
import { addTwoDiskGuest } from './two-disk-guest.ts';

export interface Guest {
  readonly name: string;
  /**
   * Checks the guest's console output from both sites, so a lost record and a second running copy both show
   * as a repeated number.
   */
  readonly judge: Judge;
  /** The number of the latest record that the standby is known to have. */
  replicated: number;
}

export interface World extends TwoSites {
  readonly guests: readonly Guest[];
  primary: SiteName;
  /** The site that has been given up, or null. The output of its guests is ignored. */
  abandoned: SiteName | null;
  say(text: string): void;
}

export const other = (site: SiteName): SiteName => (site === 'prod' ? 'dr' : 'prod');

export async function replicasAt(lab: Lab): Promise<readonly ReplicaStatus[]> {
  return (await lab.node('n1').call('site.status', { cached: true }))[0]!.replicas;
}

export async function allHaveRole(lab: Lab, role: ReplicaStatus['role']): Promise<boolean> {
  return (await replicasAt(lab)).every((replica) => replica.role === role);
}

export async function awaitIdle(lab: Lab): Promise<void> {
  const isIdle = async () =>
    (await rows(lab, 'n1', 'job')).every(({ status }) => isFinal(status as OpStatus));
  await waitUntil(isIdle, 'all jobs to end', 120_000, 250);
}

/** Repeats a job as an administrator would while a site recovers from a fault. */
export async function insist(
  world: World,
  site: SiteName,
  op: OpInput,
  isDone = async () => false,
): Promise<void> {
  async function attempt(): Promise<boolean> {
    if (await isDone()) return true;
    const { status, ops } = await submitAndWait(world[site], 'n1', op);
    if (status !== 'success') world.say(`${op.OP_ID} at ${site}: ${JSON.stringify(ops[0]!.result)}`);
    return status === 'success';
  }
  await waitUntil(attempt, `${op.OP_ID} to succeed at ${site}`, 90_000, 1_000);
}

/**
 * Waits for new records from every guest. Nothing starts the guests here, so they must have restarted by
 * themselves.
 */
export async function awaitRecords({ guests }: World): Promise<void> {
  for (const [{ name, judge }, before] of guests.map((guest) => [guest, guest.judge.acknowledged] as const)) {
    await waitUntil(
      () => judge.acknowledged > before + 8 || judge.breaches.length > 0,
      `records of ${name}`,
      120_000,
    );
    assert.deepEqual(judge.breaches.slice(0, 3), [], name);
  }
}

export async function settle(world: World): Promise<void> {
  await Promise.all([allMembers(world.prod, 'n1'), allMembers(world.dr, 'n1')]);
  await awaitRecords(world);
  const acknowledged = world.guests.map(({ judge }) => judge.acknowledged);
  await insist(world, world.primary, { OP_ID: 'OP_REPLICATION_RUN' });
  for (const [at, guest] of world.guests.entries()) guest.replicated = acknowledged[at]!;
}

function listen(world: World, { name, judge }: Guest): Recorder {
  const logs = (['prod', 'dr'] as const).flatMap((site) =>
    world[site].nodes.map(
      (node) => [`${site}/${node.name}`, join(node.run_dir, 'kvm', name, 'console.log')] as const,
    ),
  );
  return new Recorder(new Map(logs), (source, word, n) => {
    if (!source.startsWith(`${world.abandoned}/`)) judge.hear(source, word, n, null);
  });
}

export async function withWorld(t: CleanUp, say: World['say']): Promise<World> {
  const sites = await withTwoSites(t, { nodes: 3, hypervisor: 'kvm', lease: 'scaled' });
  const guests = ['web', 'db'].map((name) => ({ name, judge: new Judge(), replicated: 0 }));
  const world: World = { ...sites, guests, primary: 'prod', abandoned: null, say };
  for (const recorder of guests.map((guest) => listen(world, guest))) t.after(async () => recorder.stop());
  world.relay.mbit = 100;
  await Promise.all([
    addTwoDiskGuest(world.prod, 'web', '-t sharedfile -n n1'),
    addTwoDiskGuest(world.prod, 'db', '-t file -n n2'),
    waitForVoters(world.prod, 3),
    waitForVoters(world.dr, 3),
  ]);
  await skein(world.prod, 'replication add --to dr --all --every 45s --keep 3');
  await settle(world);
  return world;
}
