/**
 * The setting for the rounds of faults: a lab with two record guests, one on mirrored disks and one on a
 * shared disk, each with a recorder. This module also checks that everything has recovered after a fault.
 */

import { readFileSync } from 'node:fs';
import { labHeal, labPowerOn, labRoom, labThaw } from '../../cli/lab/faults.ts';
import { loadState } from '../../cli/lab/record.ts';
import { default_ha, scaled_ha } from '../../src/config/defaults.ts';
import type { HaParams } from '../../src/config/model.ts';
import { type Lab, leaderOf, othersThan, rowOf, rows, statusOf, waitUntil } from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import { isPoolFile } from '../cluster/support-pools.ts';
import { addRecordGuest, imagesOf, recorderOf } from './add-record-guest.ts';
import { healPairs } from './pair-cut.ts';
import { missingRecords } from './record-guest.ts';
import { namesIn, type Recorder } from './recorder.ts';

export const mirrored = 'mirrored';
export const shared = 'shared';
const guests = [mirrored, shared] as const;
export type GuestName = (typeof guests)[number];

/** The timeout for a full recovery on a busy machine, including leases, elections, starts and resyncs. */
const recovery_timeout_ms = 180_000;
/** This many new records show that a guest is alive. It writes 18 per second. */
const records_of_a_sign_of_life = 5;

/**
 * The options of the lab. The hosts' disks are limited so that they can be filled, but hold both guests many
 * times over.
 */
export const world_options = { hypervisor: 'kvm', disk_mib: 1_024 } as const;

export interface World {
  readonly lab: Lab;
  readonly recorders: Readonly<Record<GuestName, Recorder>>;
}

export interface Place {
  readonly home: string;
  /** The secondary node of the mirrored guest, or '' for the guest on the shared disk. */
  readonly second: string;
  readonly leader: string;
}

/** Returns the lab's HA parameters, such as its lease time. */
export const haOf = (lab: Lab): HaParams => (lab.record.lease === 'scaled' ? scaled_ha : default_ha);

export async function placeOf(lab: Lab, guest: GuestName): Promise<Place> {
  const leader = await leaderOf(lab);
  const row = await rowOf(lab, leader, 'instance', guest);
  return { home: String(row.pnode), second: (row.snodes as string[])[0] ?? '', leader };
}

export async function makeWorld(lab: Lab): Promise<World> {
  await waitUntil(
    async () => (await wrongWithNodes(lab)) === '',
    'nodes in good standing',
    recovery_timeout_ms,
    200,
  );
  const leader = await leaderOf(lab);
  const [one = '', other = ''] = othersThan(lab, leader);
  const world = {
    lab,
    recorders: { [mirrored]: recorderOf(lab, mirrored), [shared]: recorderOf(lab, shared) },
  };
  try {
    await addRecordGuest(lab, leader, mirrored, 'mirror', `${one}:${other}`);
    await addRecordGuest(lab, leader, shared, 'sharedfile', other);
  } catch (error) {
    endWorld(world);
    throw error;
  }
  return world;
}

export function endWorld({ recorders }: World): void {
  for (const recorder of Object.values(recorders)) recorder.stop();
}

/** Repairs every fault: power cuts, cut links, full disks, frozen hosts and dead keepers. */
export async function healAll(lab: Lab): Promise<void> {
  await healPairs(lab);
  for (const node of lab.nodes) {
    const { name } = node;
    if (loadState(node).frozen) labThaw(lab, name);
    if (loadState(node).cut !== 'none') await labHeal(lab, name);
    await labRoom(lab, name);
  }
  await Promise.all(lab.nodes.map(({ name }) => labPowerOn(lab, name)));
}

/** Describes a problem with the nodes, or returns '' if every node answers, votes and is healthy. */
async function wrongWithNodes(lab: Lab): Promise<string> {
  const status = await Promise.all(lab.nodes.map(({ name }) => statusOf(lab, name)));
  const unreachable = lab.nodes.filter((_, at) => status[at] === null).map(({ name }) => name);
  if (unreachable.length > 0) return `no agent on ${unreachable.join(' ')}`;
  for (const row of await rows(lab, await leaderOf(lab), 'node')) {
    if (row.health !== 'member') return `${row.name} is ${row.health}`;
    if (row.voter !== true) return `${row.name} does not vote`;
  }
  return '';
}

/**
 * Waits until the nodes are healthy, the guests run and write, and the replicas are in sync. After a timeout,
 * it throws an error that says what is still wrong.
 */
export async function allWell({ lab, recorders }: World): Promise<void> {
  let wrong = '';
  const begun = { [mirrored]: 0, [shared]: 0 };
  for (const guest of guests) begun[guest] = recorders[guest].judge.acknowledged;
  const now = async (): Promise<string> => {
    const nodes = await wrongWithNodes(lab);
    if (nodes !== '') return nodes;
    const leader = await leaderOf(lab);
    for (const guest of guests) {
      const row = await rowOf(lab, leader, 'instance', guest);
      if (row.status !== 'running') return `${guest} is ${row.status} on ${row.pnode}`;
      const on = guestProcesses(lab, guest).map(({ node }) => node);
      if (on.length !== 1 || on[0] !== row.pnode)
        return `${guest} of ${row.pnode} has processes on ${on.join(' ')}`;
      if (guest === mirrored && row.mirror !== 'in sync') return `the mirror is "${row.mirror}"`;
      const { acknowledged } = recorders[guest].judge;
      if (acknowledged < begun[guest] + records_of_a_sign_of_life)
        return `${guest} stands at record ${acknowledged}`;
    }
    return '';
  };
  await waitUntil(
    async () => {
      wrong = await now();
      return wrong === '';
    },
    'all to be well',
    recovery_timeout_ms,
    200,
  ).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${wrong}`)));
}

/**
 * Returns the violations that the recorders and the disks show after a recovery. The list is empty if there
 * are none.
 */
export async function breachesOf({ lab, recorders }: World): Promise<readonly string[]> {
  const leader = await leaderOf(lab);
  const found: string[] = [];
  for (const guest of guests) {
    const { judge } = recorders[guest];
    recorders[guest].look();
    found.push(...judge.breaches.map((text) => `${guest}: ${text}`));
    const { acknowledged } = judge;
    for (const image of await imagesOf(lab, leader, guest)) {
      const missing = missingRecords(readFileSync(image), acknowledged);
      // Read again, because the first read may have caught a sector while it was being written.
      const still = missing.length === 0 ? [] : missingRecords(readFileSync(image), acknowledged);
      if (still.length > 0)
        found.push(`${guest}: ${image} lacks ${still.length} acknowledged records, the first ${still[0]}`);
    }
  }
  const { home, second } = await placeOf(lab, mirrored);
  for (const { name, disk_dir } of lab.nodes) {
    const left = namesIn(disk_dir!).filter((each) => !isPoolFile(each));
    if (![home, second].includes(name) && left.length > 0) found.push(`${name} has left ${left.join(' ')}`);
  }
  return found;
}
