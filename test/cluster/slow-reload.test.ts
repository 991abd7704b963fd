/** A new agent that starts more slowly than the lease lasts costs no guest, under a keeper that does not pause guests and under today's. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { allMembers, cliOk, type Lab, waitUntil } from './support.ts';
import { guestProcesses, runsOnce } from './support-guest.ts';
import { inSync } from './support-mirror.ts';
import { whyNoRelease } from './support-old-keeper.ts';
import { installCheckout, level_4_release, restartAgent, withReleasedLab } from './support-upgrade.ts';

/** Longer than the lease and the keeper's grace period, and shorter than the failover timeout. */
const delay_ms = 14_000;

/** Their firmware is guest enough. The last one must be stopped before it is frozen. */
const guests: Readonly<Record<string, string>> = {
  web1: '-t mirror -n n2:n3',
  shared: '-t sharedfile -n n2',
  native: '-t sharedfile -n n2 -H kvm:disk_aio=native,disk_cache=none',
};

async function startGuests(lab: Lab, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const rest = `--disk 0:size=16m -o noop --no-install --no-start -B memory=32m ${name}`;
    await cliOk(lab, 'n1', `instance add ${guests[name]} ${rest}`.split(' '));
    await cliOk(lab, 'n1', ['instance', 'startup', name]);
  }
  await inSync(lab, 'n1');
}

/** Makes a bundle block its thread before its own code runs, as a host that is short of processors or memory does. */
function delayBundle(installation: string, bundle: string): void {
  const path = join(installation, 'dist', bundle);
  const wait = `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${delay_ms});\n`;
  writeFileSync(path, wait + readFileSync(path, 'utf8'));
}

/** Resolves with what the host has logged meanwhile. */
async function reloadKeepsGuests(lab: Lab, names: readonly string[]): Promise<string> {
  const pids = async () => Promise.all(names.map(async (name) => (await runsOnce(lab, 'n1', name)).pid));
  const log = () => readFileSync(logFile(lab.node('n2')), 'utf8');
  const [before, logged] = [await pids(), log().length];
  await restartAgent(lab, 'n2');
  await waitUntil(
    () => names.every((name) => guestProcesses(lab, name).every(({ held }) => !held)),
    'the guests to be thawed',
  );
  await allMembers(lab, 'n1');
  assert.deepEqual(await pids(), before);
  return log().slice(logged);
}

const options = {
  skip: whyNoRelease(level_4_release) || (process.getuid?.() !== 0 && 'needs root'),
  timeout: 400_000,
};

test(
  'the new agent pauses the guests for the keeper of the release with feature level 4',
  options,
  async (t) => {
    const { lab, installation } = await withReleasedLab(t, level_4_release);
    const names = Object.keys(guests);
    await startGuests(lab, names);

    installCheckout(installation);
    delayBundle(installation, 'agent.mjs');
    assert.match(await reloadKeepsGuests(lab, names), /paused a guest/);

    // The agent before it has noted when the lease ends.
    installCheckout(installation);
    assert.doesNotMatch(await reloadKeepsGuests(lab, names), /paused a guest/);
    delayBundle(installation, 'agent.mjs');
    assert.match(await reloadKeepsGuests(lab, names), /paused a guest/);
  },
);

test('today’s keeper pauses the guests even if no line of the new agent runs', options, async (t) => {
  const { lab, installation } = await withReleasedLab(t, null);
  const names = ['web1', 'shared'];
  await startGuests(lab, names);
  assert.doesNotMatch(await reloadKeepsGuests(lab, names), /paus(ed|ing)/);
  delayBundle(installation, 'start-guard.mjs');
  assert.match(await reloadKeepsGuests(lab, names), /pausing guests/);
});
