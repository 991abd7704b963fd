/**
 * Tests mirrored disks with real guests and hosts. The guest writes each number to its disk before it prints
 * it. So every printed number was acknowledged, and must be on whichever replica the guest continues from.
 */

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { labCut, labHeal, labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { killHost } from '../../cli/lab/host.ts';
import {
  cliOk,
  killHard,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  sleep,
  submitAndWait,
  suiteLab,
  waitUntil,
} from './support.ts';
import { countOnConsole, guestProcesses, runsOnce } from './support-guest.ts';
import { addMirrored, imagesOf, inSync, instance, processOf } from './support-mirror.ts';
import { storedIn } from './support-pools.ts';

/**
 * The failover timeout with the scaled leases. After it, the guests of an unreachable host are started
 * elsewhere if possible.
 */
const silence_ms = 5_100;

async function behind(lab: Lab, via: string, node: string): Promise<void> {
  await waitUntil(
    async () => (await rowOf(lab, via, 'instance', instance)).mirror === `behind on ${node}`,
    `the copy on ${node} behind`,
  );
}

function numbersSaid(lab: Lab, node: string): readonly number[] {
  const path = join(lab.node(node).run_dir, 'kvm', instance, 'console.log');
  const text = existsSync(path) ? readFileSync(path, 'latin1') : '';
  return [...text.matchAll(/COUNT (\d+)\r?\n/g)].map(([, number]) => Number(number));
}

describe('mirrored disks', { timeout: 600_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;
  let second: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = '', second = ''] = othersThan(lab, leader);
    await addMirrored(lab, leader, home, second);
  });

  test('a new secondary replica gets in sync, and the listings show its node', async () => {
    await inSync(lab, leader);
    const row = await rowOf(lab, leader, 'instance', instance);
    assert.deepEqual([row.pnode, row.snodes], [home, [second]]);
    assert.equal((await rowOf(lab, leader, 'node', second)).sinst_cnt, 1);
  });

  test('the guest keeps running and the replicas resync after the gate or the export is killed', async () => {
    const { pid } = await runsOnce(lab, leader, instance);
    await killHard(processOf(lab, home, 'gate', '--control'));
    await countOnConsole(lab, leader, instance);
    await inSync(lab, leader);
    await killHard(processOf(lab, second, 'qemu-storage-daemon', '--export'));
    await countOnConsole(lab, leader, instance);
    await inSync(lab, leader);
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
  });

  test('the guest keeps running if its secondary loses power, and the replica resyncs later', async () => {
    const { pid } = await runsOnce(lab, leader, instance);
    await labPowerOff(lab, second);
    await behind(lab, leader, second);
    await countOnConsole(lab, leader, instance);
    const refused = await submitAndWait(lab, leader, {
      OP_ID: 'OP_INSTANCE_FAILOVER',
      instance_name: instance,
      target_node: second,
    });
    assert.match(JSON.stringify(refused.ops[0]?.result), /its disks are in sync only on n\d/);
    await labPowerOn(lab, second);
    await inSync(lab, leader);
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
  });

  test('the guest fails over with all acknowledged writes if its host dies', async (t) => {
    await countOnConsole(lab, leader, instance);
    await killHost(lab.node(home));
    const said = numbersSaid(lab, home).at(-1)!;
    await labPowerOff(lab, home);
    const now = await waitUntil(async () => {
      const run = await runsOnce(lab, leader, instance);
      return run.node === second && run;
    }, 'the guest on the second host');
    await countOnConsole(lab, leader, instance);
    const [first = 0] = numbersSaid(lab, now.node);
    assert.ok(first > said, `said ${said} on ${home}, begins with ${first} on ${second}`);
    t.diagnostic(`said ${said} on ${home}, goes on with ${first} on ${second}`);
    await behind(lab, leader, home);
    await labPowerOn(lab, home);
    await inSync(lab, leader);
    [home, second] = [second, home];
  });

  test('the guest fails over with all acknowledged writes if its host is cut off', async (t) => {
    await countOnConsole(lab, leader, instance);
    await labCut(lab, home);
    t.after(() => labHeal(lab, home));
    let said = 0;
    await waitUntil(async () => {
      // Read the numbers now, because the old host's console log is deleted when its guest ends.
      said = Math.max(said, ...numbersSaid(lab, home));
      return (await rowOf(lab, leader, 'instance', instance)).pnode === second;
    }, 'the instance on the second host');
    await countOnConsole(lab, leader, instance);
    const [first = 0] = numbersSaid(lab, second);
    assert.ok(first > said, `said ${said} on ${home}, begins with ${first} on ${second}`);
    await labHeal(lab, home);
    await inSync(lab, leader);
    await runsOnce(lab, leader, instance);
    [home, second] = [second, home];
  });

  test('automatic repair replaces the secondary replica if its host stays down', async () => {
    const { pid } = await runsOnce(lab, leader, instance);
    await cliOk(lab, leader, ['cluster', 'modify', '--ha', 'fix_storage_after_ms=8000']);
    await labPowerOff(lab, second);
    await waitUntil(
      async () => (await rowOf(lab, leader, 'instance', instance)).snodes?.toString() === leader,
      'another second copy',
    );
    await inSync(lab, leader);
    const why = await cliOk(lab, leader, ['instance', 'why', instance]);
    assert.match(
      why,
      /automatic repair replaced its secondary replica in job \d+: the node of its secondary replica is lost/,
    );
    await labPowerOn(lab, second);
    await waitUntil(() => storedIn(lab.node(second).disk_dir!).length === 0, 'the former copy removed');
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
    second = leader;
  });

  test('replace-disks moves the secondary replica of a running guest, and deletes the old one', async () => {
    const { pid } = await runsOnce(lab, leader, instance);
    const next = lab.nodes.map(({ name }) => name).find((name) => name !== home && name !== second)!;
    await waitUntil(
      async () => (await rowOf(lab, leader, 'node', next)).health === 'member',
      `${next} takes new work`,
    );
    await cliOk(lab, leader, ['instance', 'replace-disks', '-n', next, instance]);
    await inSync(lab, leader);
    assert.deepEqual((await rowOf(lab, leader, 'instance', instance)).snodes, [next]);
    await waitUntil(() => storedIn(lab.node(second).disk_dir!).length === 0, 'the former copy removed');
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
    second = next;
  });

  test('the guest is paused during a network outage longer than the lease, and then resumes', async (t) => {
    const { pid } = await runsOnce(lab, leader, instance);
    const counted = await countOnConsole(lab, leader, instance);
    const hosts = lab.nodes.map(({ name }) => name);
    t.after(() => Promise.all(hosts.map((name) => labHeal(lab, name))));
    await Promise.all(hosts.map((name) => labCut(lab, name)));
    const guest = () => guestProcesses(lab, instance).find((one) => one.pid === pid);
    await waitUntil(() => guest()?.held === true, 'the guest to stand still');
    await sleep(2 * silence_ms);
    assert.equal(guest()?.held, true, 'it is still there, and stands still');
    await Promise.all(hosts.map((name) => labHeal(lab, name)));
    await waitUntil(() => guest()?.held === false, 'the same guest to go on');
    const [first = 0] = await countOnConsole(lab, await leaderOf(lab), instance);
    assert.ok(first >= (counted.at(-1) ?? 0));
    leader = await leaderOf(lab);
    await inSync(lab, leader);
    assert.equal((await runsOnce(lab, leader, instance)).pid, pid);
  });

  test('the replicas are identical after a shutdown, and a removal deletes both', async () => {
    await inSync(lab, leader);
    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '20', instance], { timeout_ms: 120_000 });
    const [one, other] = [imagesOf(lab, home), imagesOf(lab, second)];
    assert.equal(one.length, 1);
    assert.ok(one[0]!.equals(other[0]!), 'both copies have the same bytes');
    await cliOk(lab, leader, ['instance', 'remove', '-f', instance]);
    for (const { name, disk_dir } of lab.nodes) assert.deepEqual(storedIn(disk_dir!), [], name);
  });
});
