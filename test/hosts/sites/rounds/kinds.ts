/**
 * The kinds of rounds in the two-site test. Each begins and ends with running guests at one site, and their
 * standbys at the other.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Manifest } from '../../../../src/node/local/backups/manifest.ts';
import { allMembers, type Lab, rows, waitUntil } from '../../../cluster/support.ts';
import { guestProcesses } from '../../../cluster/support-guest.ts';
import type { Dice } from '../../../walk/dice.ts';
import { skein } from '../../support/record-backups.ts';
import { all_moments, heal, healLater, powerOff, powerOn, strikeDuring } from './faults.ts';
import { assertOneInstant, disksOf } from './two-disk-guest.ts';
import { allHaveRole, awaitIdle, awaitRecords, insist, other, replicasAt, type World } from './world.ts';

export const sumsOf = (files: readonly Buffer[]): string => files.map((bytes) => hash('sha1', bytes)).join();

async function folderOf(lab: Lab, name: string): Promise<string> {
  return join((await lab.node('n1').call('site.list', {}))[0]!.target_location, name);
}

/** Returns the disks of a recovery point, as qemu-img reads them. */
export async function restored(lab: Lab, name: string, id: string): Promise<Buffer[]> {
  const [folder, raw] = [await folderOf(lab, name), join(lab.dir, 'restored.raw')];
  const { chains }: Manifest = JSON.parse(readFileSync(join(folder, `${id}.json`), 'utf8'));
  return chains.map((chain) => {
    execFileSync('qemu-img', ['convert', '-f', 'qcow2', join(folder, chain.at(-1)!.name), raw]);
    return readFileSync(raw);
  });
}

/** Promotes the standbys. With `use_older`, the first guest is promoted from an older recovery point. */
async function promote(world: World, use_older: boolean): Promise<void> {
  const [site_name, site] = [world.primary, other(world.primary)];
  const lab = world[site];
  const op = { OP_ID: 'OP_SITE_PROMOTE', site_name, start: false, ignore_peer: true };
  const first = (await replicasAt(lab)).find(({ name }) => name === world.guests[0]!.name)!;
  const older = use_older ? first.points.at(-2)?.id : undefined;
  if (older) await insist(world, site, { ...op, instances: [first.name], point: older });
  await insist(world, site, op, () => allHaveRole(lab, 'primary'));
  for (const { name, judge, replicated } of world.guests) {
    const disks = await disksOf(lab, name);
    judge.acknowledged = assertOneInstant(disks);
    const chosen = name === first.name ? older : undefined;
    const id = chosen ?? (await replicasAt(lab)).find((each) => each.name === name)!.points.at(-1)!.id;
    assert.equal(sumsOf(disks), sumsOf(await restored(lab, name, id)), `${name} differs from point ${id}`);
    assert.ok(
      chosen || judge.acknowledged >= replicated,
      `${name} lacks the replicated record ${replicated}`,
    );
    await insist(world, site, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: name });
  }
}

/**
 * A round in which the primary site is lost right after a fault, so that no later transfer can repair what
 * the fault has left.
 */
async function disaster(world: World, dice: Dice): Promise<void> {
  const [lost, survivor] = [world.primary, other(world.primary)];
  const { ended } = await strikeDuring(world, dice, lost, { OP_ID: 'OP_REPLICATION_RUN' }, [
    'a transfer',
    'a load',
  ]);
  world.relay.cut();
  world.abandoned = lost;
  if (dice.chance(0.5)) await powerOff(world[lost]);
  await powerOn(world[survivor]);
  await allMembers(world[survivor], 'n1');
  await promote(world, dice.chance(0.3));
  world.primary = survivor;
  world.say('promoted');
  await heal(world);
  await waitUntil(
    () => allHaveRole(world[lost], 'diverged'),
    `${lost} to learn of the promotion`,
    120_000,
    250,
  );
  for (const { name } of world.guests) {
    await waitUntil(() => guestProcesses(world[lost], name).length === 0, `the diverged ${name} to stop`);
    assertOneInstant(await disksOf(world[lost], name));
  }
  await ended;
  await insist(world, lost, { OP_ID: 'OP_SITE_RELEASE', site_name: survivor });
  world.abandoned = null;
}

async function switchOver(world: World, dice: Dice | null): Promise<void> {
  const [from, to] = [world.primary, other(world.primary)];
  const op = { OP_ID: 'OP_SITE_SWITCH', site_name: to, shutdown_timeout: 0 };
  if (dice !== null) {
    await healLater(world, dice, (await strikeDuring(world, dice, from, op, all_moments)).ended);
    await awaitRecords(world);
  }
  await insist(world, from, op, () => allHaveRole(world[to], 'primary'));
  world.primary = to;
  await awaitRecords(world);
  for (const { name } of world.guests) assert.deepEqual(guestProcesses(world[from], name), []);
}

async function switchAndFailback(world: World, dice: Dice): Promise<void> {
  const is_first_hit = dice.chance(0.5);
  await switchOver(world, is_first_hit ? dice : null);
  await switchOver(world, is_first_hit ? null : dice);
}

async function sumsOfReplica(lab: Lab, name: string): Promise<string> {
  const folder = await folderOf(lab, name);
  const files = readdirSync(folder).filter((file) => !/\.verified\.json|\.part$/.test(file));
  return sumsOf([...(await disksOf(lab, name)), ...files.map((file) => readFileSync(join(folder, file)))]);
}

/**
 * A round with a rehearsal. The link is paused, so that only the rehearsal could change the standbys and
 * their recovery points.
 */
async function rehearsal(world: World, dice: Dice): Promise<void> {
  const [site_name, site] = [world.primary, other(world.primary)];
  const lab = world[site];
  const sums = () => Promise.all(world.guests.map(({ name }) => sumsOfReplica(lab, name)));
  await skein(lab, `site modify --pause ${site_name}`);
  await awaitIdle(world[site_name]);
  await awaitIdle(lab);
  const before = await sums();
  const op = { OP_ID: 'OP_SITE_REHEARSE', site_name };
  const { ended } = await strikeDuring(world, dice, site, op, ['a load']);
  await healLater(world, dice, ended);
  if ((await ended).status !== 'success') await insist(world, site, op);
  const isClean = async () => (await rows(lab, 'n1', 'instance')).length === world.guests.length;
  await waitUntil(isClean, 'the copies to be removed');
  assert.deepEqual(await sums(), before, 'the rehearsal has changed a replica');
  await skein(lab, `site modify --resume ${site_name}`);
}

/** The rounds take turns in this order. */
export const kinds = [disaster, switchAndFailback, rehearsal, disaster, switchAndFailback] as const;
