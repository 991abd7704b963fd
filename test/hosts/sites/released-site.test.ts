/**
 * A site that runs the release with feature level 4, built from git history, replicates to and from a site of
 * this checkout. That release has the oldest protocol between sites.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { type CleanUp, killAgent, submitAndWait, waitUntil } from '../../cluster/support.ts';
import { guestProcesses } from '../../cluster/support-guest.ts';
import { whyNoRelease } from '../../cluster/support-old-keeper.ts';
import { buildRelease, level_4_release } from '../../cluster/support-upgrade.ts';
import { generationIdOf } from '../support/generation-id.ts';
import { moreRecords, skein } from '../support/record-backups.ts';
import type { SiteName } from '../support/site-relay.ts';
import { type TwoSites, withTwoSites } from '../support/two-sites.ts';
import { restored, sumsOf } from './rounds/kinds.ts';
import { addTwoDiskGuest, assertOneInstant, disksOf } from './rounds/two-disk-guest.ts';
import { awaitIdle, other, replicasAt } from './rounds/world.ts';

interface MixedSites extends TwoSites {
  /** Runs the command line of the site's own version. */
  run(site: SiteName, line: string): Promise<string>;
}

const bulk = randomBytes(8 << 20);

/** Starts two sites, of which `prod` runs the old release. */
async function withMixedSites(t: CleanUp): Promise<MixedSites> {
  const release = mkdtempSync(join(tmpdir(), 'skt-'));
  try {
    buildRelease(release, level_4_release);
    const prod_daemon = [join(release, 'bin', 'skeind')];
    const sites = await withTwoSites(t, { hypervisor: 'kvm', lease: 'default', prod_daemon });
    async function run(site: SiteName, line: string): Promise<string> {
      if (site === 'dr') return skein(sites.dr, line);
      const args = ['--socket', sites.prod.node('n1').socket, ...line.split(' ')];
      return (await promisify(execFile)(join(release, 'bin', 'skein'), args, { timeout: 180_000 })).stdout;
    }
    return { ...sites, run };
  } finally {
    // Hooks run in the order of their registration, and the labs must be down first.
    t.after(async () => rmSync(release, { recursive: true, force: true }));
  }
}

/** Checks the disks of a guest that is not running, and returns its last record. */
async function lastRecordAt(sites: TwoSites, site: SiteName, name: string): Promise<number> {
  const disks = await disksOf(sites[site], name);
  assert.ok(disks[2]!.equals(bulk), `the third disk of ${name} differs at ${site}`);
  return assertOneInstant(disks.slice(0, 2));
}

/** Sends the guest's latest changes to the other site and checks them there. Returns the job's log. */
async function sendChanges(sites: TwoSites, from: SiteName, name: string): Promise<string> {
  const acknowledged = await moreRecords(sites[from], name);
  const op = { OP_ID: 'OP_REPLICA_SEND', instance_name: name, wait: true };
  const { status, ops } = await submitAndWait(sites[from], 'n1', op);
  assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
  assert.ok((await lastRecordAt(sites, other(from), name)) >= acknowledged);
  const log = JSON.stringify(ops[0]!.log);
  assert.match(log, /sent [0-5]\.\d MiB.*the changes were found/);
  return log;
}

async function assertStatus(sites: MixedSites, primary: SiteName, name: string): Promise<void> {
  for (const site of [primary, other(primary)]) {
    const row = new RegExp(
      `^${name} +${site === primary ? 'primary +standby' : 'standby +primary'} +\\d+s`,
      'm',
    );
    await waitUntil(async () => row.test(await sites.run(site, 'site status')), `${row} at ${site}`);
    const { link, link_error, replicas } = (await sites[site].node('n1').call('site.status', {}))[0]!;
    const { conflict, error, standby } = replicas.find((each) => each.name === name)!;
    assert.deepEqual([link, link_error, conflict, error, standby?.obstacle], ['up', null, false, null, null]);
  }
}

async function replicate(sites: MixedSites, from: SiteName, name: string): Promise<void> {
  const [{ relay }, to] = [sites, other(from)];
  await addTwoDiskGuest(sites[from], name, `-t file -n n1 --tags ${name}`, bulk);
  if (from === 'dr') await sites.run(from, `instance modify -H vmgenid=true ${name}`);
  const until_bytes = relay.bytes[to] + (4 << 20);
  const points = async () => (await replicasAt(sites[to])).find((each) => each.name === name)!.points;
  relay.mbit = 16;
  await sites.run(from, `replication add --to ${to} --tags ${name} --every 1h`);
  await waitUntil(() => relay.bytes[to] > until_bytes, 'the first transfer to be under way');
  await killAgent(sites[from], 'n1');
  assert.deepEqual(await points(), []);
  relay.mbit = 0;
  await waitUntil(async () => (await points()).length > 0, 'the first point', 120_000);
  await awaitIdle(sites[to]);
  await lastRecordAt(sites, to, name);
  assert.match(await sendChanges(sites, from, name), /with a bitmap/);
  await assertStatus(sites, from, name);
}

async function rehearse(sites: MixedSites, from: SiteName, name: string): Promise<void> {
  await sites.run(other(from), `site rehearse ${from} ${name}`);
  for (const site of [from, other(from)])
    assert.match(await sites.run(site, 'site status'), new RegExp(`^${name} .* passed`, 'm'));
}

/**
 * Makes the settings of the two sites differ. The old release has no way to accept a difference, so its
 * switch must succeed anyway.
 */
async function differ(sites: MixedSites, from: SiteName, name: string): Promise<void> {
  await sites.run(from, `instance modify -H usb_devices=tablet ${name}`);
  if (from === 'prod') return;
  await assert.rejects(sites.run(from, `site switch -f prod ${name}`), /no guest was stopped.*usb_devices/);
  await sites.run('prod', `instance modify -H usb_devices=tablet ${name}`);
}

async function switchAndReturn(sites: MixedSites, home: SiteName, name: string): Promise<void> {
  for (const from of [home, other(home)]) {
    const acknowledged = await moreRecords(sites[from], name);
    await sites.run(from, `site switch -f --shutdown-timeout 0 ${other(from)} ${name}`);
    assert.deepEqual(guestProcesses(sites[from], name), []);
    await sendChanges(sites, other(from), name);
    // The old site has saved its own disks as a recovery point, which must equal the point that the new site
    // started from.
    const pointsAt = async (site: SiteName) =>
      (await replicasAt(sites[site])).find((each) => each.name === name)!.points;
    const left = await restored(sites[from], name, (await pointsAt(from)).findLast(({ local }) => local)!.id);
    const arrived = await restored(sites[other(from)], name, (await pointsAt(other(from))).at(-1)!.id);
    assert.equal(sumsOf(arrived), sumsOf(left));
    assert.ok(assertOneInstant(arrived.slice(0, 2)) >= acknowledged);
    await assertStatus(sites, other(from), name);
  }
  // The old release does not know the parameter, which the guest must have again at home.
  if (home === 'dr') await generationIdOf(sites.dr, name);
}

async function promoteAndRelease(sites: MixedSites, from: SiteName, name: string): Promise<void> {
  const to = other(from);
  await awaitIdle(sites[from]);
  sites.relay.cut();
  await awaitIdle(sites[to]);
  const replicated = await lastRecordAt(sites, to, name);
  await sites.run(to, `site promote -f --no-start ${from} ${name}`);
  assert.equal(await lastRecordAt(sites, to, name), replicated);
  await sites.run(to, `instance startup ${name}`);
  sites.relay.heal();
  await waitUntil(() => guestProcesses(sites[from], name).length === 0, 'the diverged guest to stop');
  assert.equal((await replicasAt(sites[from])).find((each) => each.name === name)!.role, 'diverged');
  await sites.run(from, `site release -f ${to} ${name}`);
  await sendChanges(sites, to, name);
  await assertStatus(sites, to, name);
}

test('a site of the release and one of this version protect each other', {
  skip: whyNoRelease(level_4_release),
  timeout: 580_000,
}, async (t) => {
  const sites = await withMixedSites(t);
  for (const step of [replicate, rehearse, differ, switchAndReturn, promoteAndRelease])
    for (const [from, name] of [
      ['prod', 'old'],
      ['dr', 'new'],
    ] as const) {
      t.diagnostic(`${step.name} from ${from}`);
      await step(sites, from, name);
    }
});
