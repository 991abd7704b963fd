/**
 * Tests that no guest is lost if the agent is absent for longer than the lease, both under older keepers and
 * under the current one. The file runs alone, because an agent must start within about five seconds here.
 * A slower start rightly pauses the guests, and after `delay_ms` it rightly lets them fail over.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { logFile } from '../../cli/lab/host.ts';
import { connectQmp } from '../../src/drivers/hypervisor/kvm/qmp.ts';
import {
  allMembers,
  cliOk,
  findAgent,
  keeperPid,
  killAgent,
  type Lab,
  statusOf,
  waitUntil,
} from './support.ts';
import { guestProcesses, runsOnce } from './support-guest.ts';
import { inSync } from './support-mirror.ts';
import { whyNoRelease } from './support-old-keeper.ts';
import {
  installCheckout,
  level_4_release,
  level_5_release,
  restartAgent,
  withReleasedLab,
} from './support-upgrade.ts';

/** Longer than the lease and the keeper's grace period, and shorter than the failover timeout. */
const delay_ms = 14_000;

/** The guests run only their firmware. A guest with native I/O must be paused before it is frozen. */
const guests: Readonly<Record<string, string>> = {
  web1: '-t mirror -n n2:n3',
  shared: '-t sharedfile -n n2',
  native: '-t sharedfile -n n2 -H kvm:disk_aio=native,disk_cache=none',
  stopped: '-t sharedfile -n n2 -H kvm:disk_aio=native,disk_cache=none',
  waiting: '-t diskless -n n2',
  local: '-t file -n n2',
};
const running = ['web1', 'shared', 'native'];

async function startGuests(lab: Lab, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const disk = name === 'waiting' ? '' : '--disk 0:size=16m ';
    const rest = `${disk}-o noop --no-install --no-start -B memory=32m ${name}`;
    await cliOk(lab, 'n1', `instance add ${guests[name]} ${rest}`.split(' '));
    await cliOk(lab, 'n1', ['instance', 'startup', ...(name === 'waiting' ? ['--paused'] : []), name]);
  }
  await inSync(lab, 'n1');
}

/**
 * Makes a bundle block its thread before its own code runs, as a host that is short of processors or memory
 * does.
 */
function delayBundle(installation: string, bundle: string): void {
  const path = join(installation, 'dist', bundle);
  const wait = `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${delay_ms});\n`;
  writeFileSync(path, wait + readFileSync(path, 'utf8'));
}

/**
 * Restarts the agent of n2 and asserts that the guests keep their processes. Resolves with what the host has
 * logged meanwhile.
 */
async function reloadKeepsGuests(
  lab: Lab,
  names: readonly string[],
  restart = restartAgent,
): Promise<string> {
  const pids = async () => Promise.all(names.map(async (name) => (await runsOnce(lab, 'n1', name)).pid));
  const log = () => readFileSync(logFile(lab.node('n2')), 'utf8');
  const [before, logged] = [await pids(), log().length];
  await restart(lab, 'n2');
  await waitUntil(
    () => names.every((name) => guestProcesses(lab, name).every(({ held }) => !held)),
    'the guests to be thawed',
  );
  await allMembers(lab, 'n1');
  assert.deepEqual(await pids(), before);
  return log().slice(logged);
}

async function crashAgent(lab: Lab, name: string): Promise<void> {
  await killAgent(lab, name);
  await waitUntil(async () => (await statusOf(lab, name))?.lease_valid, `the new agent of ${name}`);
}

async function monitor(lab: Lab, name: string, command: string) {
  const client = await connectQmp(join(lab.node('n2').run_dir, 'kvm', name, 'qmp.sock'), {
    timeout_ms: 30_000,
  });
  // `executeAs` sends the command as an administrator's own client would, without Skein's note of who paused
  // the guest.
  return await client.executeAs('by-hand', command, 30_000).finally(() => client.close());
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
    const names = running;
    await startGuests(lab, names);

    installCheckout(installation);
    delayBundle(installation, 'agent.mjs');
    assert.match(await reloadKeepsGuests(lab, names), /paused a guest/);

    // This time the previous agent has recorded when the lease ends, so a fast restart needs no pause.
    installCheckout(installation);
    assert.doesNotMatch(await reloadKeepsGuests(lab, names), /paused a guest/);
    delayBundle(installation, 'agent.mjs');
    assert.match(await reloadKeepsGuests(lab, names), /paused a guest/);
  },
);

test(
  'under the keeper of release 0.2.0, a slow start after a crash pauses the guests',
  options,
  async (t) => {
    const { lab, installation } = await withReleasedLab(t, level_5_release);
    await startGuests(lab, running);
    installCheckout(installation);
    assert.doesNotMatch(await reloadKeepsGuests(lab, running), /paus(ed|ing)/);
    assert.doesNotMatch(await reloadKeepsGuests(lab, running, crashAgent), /paus(ed|ing)/);
    delayBundle(installation, 'agent.mjs');
    assert.match(await reloadKeepsGuests(lab, running, crashAgent), /paused a guest/);
  },
);

test('the current keeper keeps the guests through reloads of the agent', options, async (t) => {
  const { lab, installation } = await withReleasedLab(t, null);
  const names = Object.keys(guests);
  await startGuests(lab, names);
  await monitor(lab, 'stopped', 'stop');
  const processes = () => names.flatMap((name) => guestProcesses(lab, name));
  const pids = processes().map(({ pid }) => pid);

  async function assertAsBefore(): Promise<void> {
    for (const name of running) await runsOnce(lab, 'n1', name);
    await waitUntil(() => processes().every(({ held }) => !held), 'the guests to be thawed');
    await allMembers(lab, 'n1');
    for (const name of [...running, 'local'])
      await waitUntil(async () => (await monitor(lab, name, 'query-status')).running, `${name} to run`);
    assert.deepEqual(
      processes().map(({ pid }) => pid),
      pids,
    );
    assert.equal((await monitor(lab, 'stopped', 'query-status')).status, 'paused');
    assert.equal((await monitor(lab, 'waiting', 'query-status')).status, 'prelaunch');
  }

  await t.test('pauses no guest in a quick reload, and the new agent resumes none', async () => {
    assert.doesNotMatch(await reloadKeepsGuests(lab, running), /paus(ed|ing)/);
    await assertAsBefore();
  });

  await t.test('pauses the guests even if no line of the new agent runs', async () => {
    delayBundle(installation, 'start-guard.mjs');
    assert.match(await reloadKeepsGuests(lab, running), /pausing guests/);
    await assertAsBefore();
  });

  await t.test('keeps the guests while every agent fails for longer than the failover timeout', async () => {
    writeFileSync(join(installation, 'dist', 'start-guard.mjs'), 'process.exit(70);\n');
    for (const { name } of lab.nodes) await killAgent(lab, name);
    const log = () => readFileSync(logFile(lab.node('n2')), 'utf8');
    await waitUntil(() => log().includes('the agent keeps failing'), 'the long delay', 120_000);
    assert.deepEqual(
      names.filter((name) => !guestProcesses(lab, name)[0].held),
      ['local'],
    );

    installCheckout(installation);
    for (const { name } of lab.nodes) process.kill(keeperPid(lab, name), 'SIGHUP');
    await waitUntil(() => findAgent(lab, 'n2'), 'an agent before the long delay is over', 20_000);
    await assertAsBefore();
  });
});
