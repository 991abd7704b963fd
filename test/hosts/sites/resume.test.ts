/**
 * Interrupts the transfers of a guest that keeps writing in every possible way. They must resume, and still
 * deliver the disks of a single instant.
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { guestFiles } from '../../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { withMonitor } from '../../../src/drivers/hypervisor/kvm/guest-monitor.ts';
import { allMembers, killAgent, type Lab, submit, waitForJob, waitUntil } from '../../cluster/support.ts';
import { restartAgent } from '../../cluster/support-upgrade.ts';
import { moreRecords, skein } from '../support/record-backups.ts';
import { withTwoSites } from '../support/two-sites.ts';
import { powerOff, powerOn } from './rounds/faults.ts';
import { restored, sumsOf } from './rounds/kinds.ts';
import { addTwoDiskGuest, assertOneInstant, disksOf } from './rounds/two-disk-guest.ts';
import { awaitIdle, replicasAt } from './rounds/world.ts';

const mib = 1 << 20;
const bulk_mib = 96;
/** The amount of data that the link carries between two faults. */
const stretch_mib = 6;

/** Writes to the third disk as the guest would, so that its bitmaps notice. */
function overwrite(lab: Lab, node: string, byte: number, size_mib: number): Promise<void> {
  return withMonitor(guestFiles(join(lab.node(node).run_dir, 'kvm'), 'web'), 30_000, async (client) => {
    const devices = (await client.execute('query-block')) as { qdev: string }[];
    const { qdev } = devices.filter((device) => /dev-disk/.test(device.qdev))[2]!;
    const line = `qemu-io -d ${qdev} "write -P ${byte} 0 ${size_mib}M"`;
    assert.equal(await client.execute('human-monitor-command', { 'command-line': line }), '');
  });
}

test('an interrupted transfer continues where it was', { timeout: 580_000 }, async (t) => {
  const { prod, dr, addresses, relay } = await withTwoSites(t, {
    nodes: 2,
    hypervisor: 'kvm',
    lease: 'default',
  });
  await addTwoDiskGuest(prod, 'web', '-t sharedfile -n n1', randomBytes(bulk_mib * mib));
  // Send the calls to a different node than the one that has the backup target.
  await skein(prod, `site modify dr --address ${addresses.dr[1]}`);
  // Only this test starts transfers.
  await skein(prod, 'replication add --to dr --tags sent --every 1h');
  await skein(prod, 'replication pause dr');
  await skein(prod, 'tag add instance web sent');
  await waitUntil(async () => (await replicasAt(prod)).length > 0, 'the rule to cover the instance');

  let job = 0;
  let is_running = false;
  let acknowledged = 0;
  async function keepSending(): Promise<void> {
    if (is_running) return;
    acknowledged = await moreRecords(prod, 'web');
    [job = 0] = await submit(prod, 'n1', [
      { ops: [{ OP_ID: 'OP_REPLICA_SEND', instance_name: 'web', wait: true }] },
    ]);
    is_running = true;
    void Promise.allSettled([waitForJob(prod, 'n1', job, 400_000)]).then(() => {
      is_running = false;
    });
  }
  async function cancel(): Promise<void> {
    await skein(prod, `job cancel ${job}`);
    await waitUntil(() => !is_running, 'the job to end');
  }

  async function transfer(faults: Record<string, () => Promise<unknown>>, size_mib: number): Promise<string> {
    const points = async () => (await replicasAt(dr))[0]?.points ?? [];
    const [before_bytes, before] = [relay.bytes.dr, await points()];
    for (const [name, strike] of Object.entries(faults)) {
      const until_bytes = relay.bytes.dr + stretch_mib * mib;
      relay.mbit = 32;
      await waitUntil(
        () => keepSending().then(() => relay.bytes.dr > until_bytes),
        `data before ${name}`,
        120_000,
      );
      // Slow the link down, so that the transfer does not end during the fault. At a lower rate, the relay's
      // queue would make a handshake time out.
      relay.mbit = 8;
      await strike();
      await Promise.all([allMembers(prod, 'n1'), allMembers(dr, 'n1')]);
      assert.deepEqual(await points(), before, `there is a new point after ${name}`);
    }
    relay.mbit = 0;
    await keepSending();
    const { status, ops } = await waitForJob(prod, 'n1', job);
    assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
    const [link_mib, log] = [(relay.bytes.dr - before_bytes) / mib, JSON.stringify(ops[0]!.log)];
    t.diagnostic(`${link_mib.toFixed(1)} MiB on the link for ${size_mib} MiB: ${log}`);
    // Each fault may repeat the data of the calls in flight, and the guest keeps changing 2 MiB.
    assert.ok(link_mib < size_mib + 4 + 3 * Object.keys(faults).length, `${link_mib} MiB on the link`);
    const disks = await disksOf(dr, 'web');
    assert.ok(assertOneInstant(disks.slice(0, 2)) >= acknowledged);
    assert.equal(sumsOf(disks.slice(2)), sumsOf((await disksOf(prod, 'web')).slice(2)));
    assert.equal(sumsOf(disks), sumsOf(await restored(dr, 'web', String(ops[0]!.result))));
    await waitUntil(() => !is_running, 'the job to end');
    return log;
  }

  const first = await transfer(
    {
      async 'a cut link'() {
        relay.cut();
        await waitUntil(() => !is_running, 'the transfer to give up', 200_000);
        relay.heal();
      },
      'a restart of the sender': () => restartAgent(prod, 'n1'),
      'a kill of the sender': () => killAgent(prod, 'n1'),
      'a restart of the receiver': () => restartAgent(dr, 'n2'),
      'a kill of the receiver': () => killAgent(dr, 'n1'),
      'a power loss of the receiver': () => powerOff(dr).then(() => powerOn(dr)),
      'a migration': () => cancel().then(() => skein(prod, 'instance migrate -f -n n2 web')),
      // The receiver already holds the blocks that change here.
      'a canceled job': () => cancel().then(() => overwrite(prod, 'n2', 1, 1)),
    },
    bulk_mib + 3,
  );
  assert.match(first, /full copy; [4-9]\d\.\d MiB of it were reused/);

  await overwrite(prod, 'n2', 2, 40);
  const second = await transfer(
    {
      'a kill of the sender': () => killAgent(prod, 'n2'),
      'a migration': () => cancel().then(() => skein(prod, 'instance migrate -f -n n1 web')),
      'a canceled job': () => cancel().then(() => overwrite(prod, 'n1', 3, 1)),
    },
    43,
  );
  assert.match(second, /with a bitmap; [1-3]\d\.\d MiB of it were reused/);

  await awaitIdle(dr);
  const { target_location } = (await dr.node('n1').call('site.list', {}))[0]!;
  const files = readdirSync(target_location, { recursive: true, encoding: 'utf8' });
  assert.deepEqual(
    files.filter((name) => /^_transfers\/|\.part$/.test(name)),
    [],
  );
});
