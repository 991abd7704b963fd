/**
 * What a round of faults is played on: a lab with two record guests, one on mirrored disks and one on a
 * shared disk, each with its recorder; and what must be true again once nothing hurts any more.
 */
import { readFileSync } from 'node:fs';
import { labHeal, labPowerOn, labRoom, labThaw } from '../../cli/lab/faults.ts';
import { loadState } from '../../cli/lab/record.ts';
import { default_ha, scaled_ha } from '../../src/config/defaults.ts';
import type { HaParams } from '../../src/config/model.ts';
import { type Lab, leaderOf, othersThan, rowOf, rows, statusOf, waitUntil } from '../cluster/support.ts';
import { guestProcesses } from '../cluster/support-guest.ts';
import { addRecordGuest, imagesOf, recorderOf } from './add-record-guest.ts';
import { healPairs } from './pair-cut.ts';
import { missingRecords } from './record-guest.ts';
import { namesIn, type Recorder } from './recorder.ts';

export const mirrored = 'mirrored';
export const shared = 'shared';
const guests = [mirrored, shared] as const;
export type GuestName = (typeof guests)[number];

/** For all to be well again: leases, elections, starts, resynchronisation, on a busy machine. */
const well_timeout_ms = 180_000;
/** A guest says eighteen a second. */
const records_of_a_sign_of_life = 5;

/** Of the lab: hosts' disks can be full, and have room for both guests many times over. */
export const world_options = { hypervisor: 'kvm', disk_mib: 1_024 } as const;

export interface World {
  readonly lab: Lab;
  readonly recorders: Readonly<Record<GuestName, Recorder>>;
}

export interface Place {
  readonly home: string;
  /** Of the mirrored guest; '' for the other. */
  readonly second: string;
  readonly leader: string;
}

/** The lab's leases. */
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
    well_timeout_ms,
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

/** Ends every fault: power, links, full disks, frozen hosts, keepers that are dead. */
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

/** '' when every node answers, votes and is in good standing. */
async function wrongWithNodes(lab: Lab): Promise<string> {
  const status = await Promise.all(lab.nodes.map(({ name }) => statusOf(lab, name)));
  const silent = lab.nodes.filter((_, at) => status[at] === null).map(({ name }) => name);
  if (silent.length > 0) return `no agent on ${silent.join(' ')}`;
  for (const row of await rows(lab, await leaderOf(lab), 'node')) {
    if (row.health !== 'member') return `${row.name} is ${row.health}`;
    if (row.voter !== true) return `${row.name} does not vote`;
  }
  return '';
}

/** Waits until nothing is missing: nodes, guests, copies, signs of life. Throws with what it is that is. */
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
    well_timeout_ms,
    200,
  ).catch((error: Error) => Promise.reject(new Error(`${error.message}: ${wrong}`)));
}

/** What the recorders and the disks say once all is well. Nothing: as it should be. */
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
      // A sector that is being written while we read it is whole a moment later.
      const still = missing.length === 0 ? [] : missingRecords(readFileSync(image), acknowledged);
      if (still.length > 0)
        found.push(`${guest}: ${image} lacks ${still.length} acknowledged records, the first ${still[0]}`);
    }
  }
  const { home, second } = await placeOf(lab, mirrored);
  for (const { name, disk_dir } of lab.nodes) {
    const left = namesIn(disk_dir!);
    if (![home, second].includes(name) && left.length > 0) found.push(`${name} has left ${left.join(' ')}`);
  }
  return found;
}
