/**
 * Runs inside the emulated host of kvm-host.test.ts, and plays the agent with its real keeper client and KVM
 * driver. Arguments: the bundle of today's keeper, and optionally that of the old one. It ends by having the
 * host reset.
 */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { release } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { bootSector } from '../../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { createKvmDriver, type KvmDriver } from '../../../src/drivers/hypervisor/kvm/kvm-driver.ts';
import type { GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import { createBridgedNetworkDriver } from '../../../src/drivers/network/bridged.ts';
import { containedArgv } from '../../../src/drivers/process/contained-argv.ts';
import { runCommand } from '../../../src/drivers/process/run-command.ts';
import { guestSpec, nicSpec } from '../../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../../src/drivers/testing/wait-for.ts';
import { bootTimeMs } from '../../../src/keeper/boot-clock.ts';
import type { KeeperClient } from '../../../src/keeper/keeper-client.ts';
import { KeeperHarness } from '../../../src/keeper/testing/keeper-harness.ts';
import { findWatchdog } from '../../../src/keeper/watchdog-device.ts';

interface Host {
  readonly harness: KeeperHarness;
  readonly client: KeeperClient;
  readonly driver: KvmDriver;
}

const [keeper = '', old_keeper] = process.argv.slice(2);
const timeout_ms = 60_000;
const slack_ms = 4_000;
const hosts: Host[] = [];

async function startHost(bundle: string, watchdog = 'none'): Promise<Host> {
  const harness = await KeeperHarness.start({ SKEIN_WATCHDOG: watchdog }, undefined, bundle);
  const { client } = await harness.agent(timeout_ms);
  const network = new Map([['bridged', createBridgedNetworkDriver()]]);
  const driver = createKvmDriver({
    run_dir: harness.dir,
    keeper: client,
    network,
    accel: 'kvm',
    start_timeout_ms: timeout_ms,
  });
  const host = { harness, client, driver };
  hosts.push(host);
  grantLease(host);
  return host;
}

function grantLease({ client }: Host, left_ms = 240_000): void {
  client.setLease(bootTimeMs() + left_ms, slack_ms, true);
}

const consoleOf = ({ harness }: Host, { name }: GuestSpec) =>
  readFileSync(join(harness.dir, name, 'console.log'), 'latin1');
const oomScore = (pid: number | undefined) => Number(readFileSync(`/proc/${pid}/oom_score_adj`, 'latin1'));

async function ticks(host: Host, guest: GuestSpec): Promise<void> {
  const before = consoleOf(host, guest).length;
  await waitFor('the guest to write to its console', timeout_ms, () =>
    consoleOf(host, guest).slice(before).includes('..'),
  );
}

async function startGuest(host: Host, given: Partial<GuestSpec>): Promise<GuestSpec> {
  const path = join(host.harness.dir, 'disk.img');
  writeFileSync(path, Buffer.concat([bootSector('BOOTED\r\n', 'tick')], 1 << 20));
  // Not a shared disk: tmpfs has no direct I/O on this kernel.
  const disks = [{ path, mode: 'rw', uuid: '11111111-2222-3333-4444-555555555555' }] as const;
  const guest = guestSpec({ disks, ...given });
  await host.driver.start(guest, { paused: false });
  await ticks(host, guest);
  return guest;
}

async function freezesAndResumes(bundle: string): Promise<void> {
  const host = await startHost(bundle);
  const { client, driver, harness } = host;
  for (const how of ['held', 'paused']) {
    // Start a new guest for each case, because kernel threads that an earlier case has moved stay in their
    // new cgroup.
    const guest = await startGuest(host, {
      hvparams: { vhost_net: true },
      nics: [nicSpec({ mode: 'bridged', link: 'br0' })],
    });
    const name = `guest/${guest.name}`;
    const [{ pid } = { pid: 0 }] = await client.list();
    await runCommand(['/bin/sh', '-c', 'grep -qsx "vhost-$0" /proc/*/comm /proc/$0/task/*/comm', `${pid}`], {
      timeout_ms,
    });
    assert.deepEqual([oomScore(harness.keeper.pid), oomScore(pid)], [-900, 0]);

    if (how === 'held') await client.hold(name);
    else {
      await driver.pause(guest.name, timeout_ms);
      await client.setPaused(name, true);
    }
    grantLease(host, 100);
    // The keeper kills any guest that it has not confirmed as frozen within `slack_ms` after the lease
    // expires.
    await sleep(100 + slack_ms);
    const states = (await client.list()).map((kept) => [kept.pid, kept.frozen]);
    assert.deepEqual(states, [[pid, true]], `the ${how} guest is frozen, not killed`);

    grantLease(host);
    if (how === 'held') assert.equal(await client.letGo(name), true);
    else {
      await client.setPaused(name, false);
      await driver.resume(guest.name);
    }
    await ticks(host, guest);
    await driver.stop(guest.name, 0);
    await driver.cleanup(guest.name);
  }
}

async function programsAreUnprotected(): Promise<void> {
  const argv = ['cat', '/proc/self/oom_score_adj'];
  for (const command of [argv, await containedArgv(argv)])
    assert.equal((await runCommand(command, { timeout_ms })).stdout, '0\n');
  assert.equal(oomScore(process.pid), -900);
}

function refusesUnusableWatchdog(): void {
  const reason = () => findWatchdog('/dev/watchdog', 5).reason;
  const action = '/sys/module/ipmi_watchdog/parameters/action';
  writeFileSync(action, 'none');
  try {
    assert.match(reason(), /has the IPMI action "none"/);
  } finally {
    writeFileSync(action, 'reset');
  }
  const fd = openSync('/dev/watchdog', 'w');
  try {
    assert.match(reason(), /is in use/);
  } finally {
    writeSync(fd, 'V');
    closeSync(fd);
  }
}

async function usesWatchdog(): Promise<Host> {
  const host = await startHost(keeper, '/dev/watchdog');
  const { client, harness } = host;
  assert.deepEqual([client.watchdog?.identity, client.watchdog?.timeout_ms], ['IPMI', 5_000]);
  // The watchdog must not reset the host, neither after the last guest has ended nor while one runs.
  await client.spawn(harness.spec('first'));
  await client.kill('guest/first', timeout_ms);
  await sleep(6_000);
  await client.spawn(harness.spec('second'));
  await sleep(6_000);
  return host;
}

async function check(name: string, body: () => unknown): Promise<void> {
  try {
    await body();
    console.log(`passed: ${name}`);
  } catch (error) {
    console.log(`failed: ${name}`, error, ...hosts.map(({ harness }) => harness.log));
  }
  for (const { harness } of hosts.splice(0)) await harness.close();
}

console.log(`kernel ${release()}`);
// Set the OOM score as the systemd unit does.
writeFileSync('/proc/self/oom_score_adj', '-900');
await runCommand(['ip', 'link', 'add', 'br0', 'up', 'type', 'bridge'], { timeout_ms });
await check('OOM score', programsAreUnprotected);
await check('freeze', () => freezesAndResumes(keeper));
if (old_keeper !== undefined) await check('old keeper', () => freezesAndResumes(old_keeper));
await check('unusable watchdog', refusesUnusableWatchdog);
await check('reset', async () => {
  const { harness } = await usesWatchdog();
  console.log('passed: watchdog');
  harness.keeper.kill('SIGSTOP');
  await sleep(15_000);
  throw new Error('the host was not reset');
});
