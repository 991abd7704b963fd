/**
 * The disk template drbd on three hosts with real agents, as an administrator uses it. The steps build on
 * each other.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrbdCluster, guest, whyNoDrbd } from './support/drbd-cluster.ts';
import { ok, type UmlHost } from './support/uml-hosts.ts';

/** A freeze would hang the guest if it had a flush in flight (docs/internals/drbd.md). */
async function assertLeftWithoutFreeze(primary: UmlHost): Promise<void> {
  const log = await ok(primary.sh('dmesg'));
  assert.match(log, /conn\( Connected -> Disconnecting \)/);
  assert.doesNotMatch(log, /susp\( 0 -> 1 \)/);
}

test('an instance on DRBD', { skip: await whyNoDrbd() }, async (t) => {
  const cluster = await DrbdCluster.start(t);
  const [h1, h2, h3] = cluster.hosts as [UmlHost, UmlHost, UmlHost];
  let failed = false;
  const step = (name: string, run: () => Promise<unknown>) =>
    t.test(name, { skip: failed }, async () => {
      await run().catch(async (error: unknown) => {
        failed = true;
        console.log(await cluster.describe());
        throw error;
      });
    });

  await step('it is created in sync', async () => {
    await cluster.addGuest('h2:h3');
    await cluster.checkAll();
  });

  await step('it migrates there and back without a restart', async () => {
    for (const target of [h3, h2]) {
      await cluster.skein(`instance migrate -f ${guest}`);
      await cluster.writesOn(target);
    }
    await cluster.checkAll();
    assert.equal(cluster.boots, 1);
  });

  await step('it goes on alone while its secondary node is cut off', async () => {
    h3.setLink(false);
    await cluster
      .reports(/behind on h3/)
      .then(() => cluster.writesOn(h2))
      .finally(() => h3.setLink(true));
    await cluster.checkAll();
    assert.equal(cluster.boots, 1);
  });

  await step('it survives a loss of quorum that outlasts the lease', async () => {
    for (const host of [h2, h3]) host.setLink(false);
    // The failover timeout is about 20 s, and nothing is to happen meanwhile.
    await sleep(30_000);
    assert.match(await ok(h2.sh('cat /proc/drbd')), /ro:Primary.* s-----/);
    for (const host of [h2, h3]) host.setLink(true);
    await cluster.checkAll();
    assert.equal(cluster.boots, 1);
  });

  await step('it keeps writing when planned shutdowns take its secondary node and the quorum', async () => {
    await cluster.allHealthy();
    await ok(h2.sh('dmesg --clear'));
    for (const host of [h1, h3]) {
      const { code, stdout, stderr } = await host.skein('node', 'prepare-shutdown');
      assert.equal(code, 0, stderr);
      assert.doesNotMatch(stdout + stderr, /WARNING/);
      await host.powerOff();
    }
    // Its lease ends meanwhile, which must not pause it.
    await sleep(15_000);
    await cluster.writesOn(h2);
    await assertLeftWithoutFreeze(h2);
    await Promise.all([h1, h3].map((host) => cluster.powerOn(host)));
    await cluster.checkAll();
    assert.equal(cluster.boots, 1);
  });

  await step('it fails over after a power loss, and the old host catches up', async () => {
    await h2.powerOff();
    await cluster.writesOn(h3).finally(() => cluster.powerOn(h2));
    await cluster.checkAll();
  });

  await step('it grows while it runs', async () => {
    await cluster.skein(`instance grow-disk --ignore-ipolicy ${guest} 0 8m`);
    for (const host of [h2, h3])
      assert.equal(Number(await ok(host.sh('cat /sys/block/drbd*/size'))), 140 * 2048);
  });

  await step('its secondary volume fails again and again without a freeze of its writes', async () => {
    const volume = '$(dmsetup ls | grep -o "^xenvg-.*disk0_data")';
    const load = (table: string) =>
      ok(h2.sh(`${table} | dmsetup load ${volume} && dmsetup resume --noudevsync --nolockfs ${volume}`));
    const failures = async () => (await ok(h2.sh('dmesg'))).match(/Failed -> Diskless/g)?.length ?? 0;
    for (const host of [h2, h3]) await ok(host.sh('dmesg --clear'));
    await ok(h2.sh(`dmsetup table ${volume} >/run/table`));
    // The metadata has its own volume, so DRBD attaches this one each time, and fails in the resync.
    await load(`awk '{ print $1, $2, "error" }' /run/table`);
    await cluster.until(async () => (await failures()) >= 2, 'the volume to fail twice');
    await cluster.writesOn(h3);
    await load('cat /run/table');
    await cluster.checkAll();
    await assertLeftWithoutFreeze(h3);
    assert.match(await ok(h3.sh('drbdsetup show all')), /fencing\s+resource-and-stonith/);
  });

  await step('its secondary replica is replaced in place without a freeze of its writes', async () => {
    await ok(h3.sh('dmesg --clear'));
    await cluster.skein(`instance replace-disks -s ${guest}`);
    await cluster.checkAll();
    await assertLeftWithoutFreeze(h3);
  });

  await step('its secondary replica moves to another node without a freeze of its writes', async () => {
    await ok(h3.sh('dmesg --clear'));
    await cluster.skein(`instance replace-disks -n h1 ${guest}`);
    await cluster.checkAll();
    assert.equal((await cluster.place()).secondary, h1);
    await assertLeftWithoutFreeze(h3);
  });

  await step('its removal leaves nothing behind', () => cluster.removeGuest());
});
