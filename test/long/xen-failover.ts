/**
 * Real agents and keepers in two emulated Xen hosts migrate a guest and fail it over, while it writes
 * numbered records to shared storage. No acknowledged record may be lost, and the disk may never have two
 * writers.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { whyNoEmulatedHost } from '../hosts/support/emulated-host.ts';
import { requireNoObstacle } from './require.ts';
import { Records } from './xen-failover/records.ts';
import { slowdown } from './xen-failover/slow-clock.ts';
import { guest, XenCluster } from './xen-failover/xen-cluster.ts';
import type { XenNode } from './xen-failover/xen-node.ts';

const seconds = (ms: number): string =>
  `${(ms / 1000).toFixed(1)} s (${(ms / 1000 / slowdown).toFixed(1)} s on the hosts' clocks)`;

test('a Xen guest migrates and fails over without losing a record', async (t) => {
  requireNoObstacle(await whyNoEmulatedHost());
  const cluster = await XenCluster.start(t);
  const records = new Records(t, cluster.lab);
  const [x1, x2] = cluster.nodes;

  async function step(name: string, body: () => Promise<unknown>): Promise<void> {
    const begun_ms = performance.now();
    console.log(name);
    await body().catch((error: Error) => {
      for (const node of cluster.nodes)
        console.log(`--- ${node.name}\n${node.consoleLog().slice(-1_000)}${node.log().slice(-8_000)}`);
      throw error;
    });
    console.log(`  The step took ${seconds(performance.now() - begun_ms)}.`);
  }

  async function writesOn(node: XenNode, boot: number): Promise<void> {
    await records.continueIn(boot);
    const place = () => cluster.skein(`instance list --no-headers --separator : -o pnode,status ${guest}`);
    await cluster.until(async () => (await place()) === `${node.name}:running`, `the guest on ${node.name}`);
    assert.deepEqual(
      (await node.domains()).map(({ paused }) => paused),
      [false],
    );
    records.checkDisk(cluster.disks()[0]!);
    const pause = seconds(records.takeLongestGapMs());
    console.log(
      `  All ${records.judge.acknowledged} records are on the disk. The longest pause was ${pause}.`,
    );
  }

  await step('Two Xen hosts boot and join.', () => Promise.all([cluster.join(x1), cluster.join(x2)]));

  await step('The guest starts on x1.', async () => {
    await cluster.addGuest(x1);
    await writesOn(x1, 1);
  });

  await step('It migrates live to x2.', async () => {
    console.log(await cluster.skein(`instance migrate --force --migration-mode live -n x2 ${guest}`));
    await writesOn(x2, 1);
    console.log(await cluster.skein('instance list -o name,hypervisor,pnode,status'));
    assert.deepEqual(await x1.domains(), []);
    await cluster.skein('cluster verify');
  });

  await step('x2 loses its network but not the storage, and the guest fails over to x1.', async () => {
    x2.setLink(false);
    await writesOn(x1, 2);
    assert.partialDeepStrictEqual(await x2.domains(), [{ paused: true }]);
  });

  await step('x2 is connected again, and destroys its paused copy.', async () => {
    x2.setLink(true);
    await cluster.acceptsGuests(x2);
    assert.deepEqual(await x2.domains(), []);
    await writesOn(x1, 2);
  });

  await step('x1 loses power, and the guest fails over to x2.', async () => {
    await x1.powerOff();
    await writesOn(x2, 3);
  });

  await step('x1 returns, and does not start the guest.', async () => {
    await x1.powerOn();
    await cluster.acceptsGuests(x1);
    assert.deepEqual(await x1.domains(), []);
    await writesOn(x2, 3);
  });

  await step("The keeper of x2 dies, and Xen's watchdog ends the guest before it starts on x1.", async () => {
    await x2.host.sh('kill -KILL "$(cat /run/keeper.pid)"');
    // The domain outlives its keeper, so without the watchdog there would be two writers.
    await records.continueIn(3);
    await cluster.until(() => /watchdog timer fired/i.test(x2.consoleLog()), 'the watchdog of x2');
    assert.deepEqual(await x1.domains(), []);
    await writesOn(x1, 4);
  });

  await step('The guest is removed.', async () => {
    await records.continueIn(4);
    await cluster.skein(`instance remove --force --shutdown-timeout 0 ${guest}`);
    assert.deepEqual([await x1.domains(), await x1.host.sh('losetup'), cluster.disks()], [[], '', []]);
  });
});
