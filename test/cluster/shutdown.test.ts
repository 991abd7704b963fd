/**
 * Planned shutdowns with real agents and a real mirrored guest: of the whole cluster, and of one host after
 * another.
 */
import assert from 'node:assert/strict';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { cli, cliOk, type Lab, leaderOf, rowOf, statusOf, suiteLab, waitUntil } from './support.ts';
import { consoleLog, countOnConsole, guestProcesses, runsOnce } from './support-guest.ts';
import { addMirrored, inSync, instance } from './support-mirror.ts';

const hosts = ['n1', 'n2', 'n3'];
const slow = { timeout_ms: 180_000 };

describe('planned shutdowns', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;

  before(async () => {
    lab = started();
    await addMirrored(lab, 'n1', 'n1', 'n2');
    await inSync(lab, 'n1');
    await countOnConsole(lab, 'n1', instance);
  });

  // A host that switches itself off erases its run directory, so the log must be opened before that.
  const openConsoleLog = (node: string) => open(join(lab.node(node).run_dir, 'kvm', instance, 'console.log'));

  async function returns(order: readonly string[]): Promise<void> {
    for (const name of order) await labPowerOn(lab, name);
    await leaderOf(lab);
    assert.equal((await runsOnce(lab, 'n1', instance)).node, 'n1');
    await countOnConsole(lab, 'n1', instance);
    await inSync(lab, 'n1');
    for (const name of hosts) {
      const { drained, health } = await rowOf(lab, 'n1', 'node', name);
      assert.deepEqual([name, drained, health], [name, false, 'member']);
    }
    const { problems } = await lab.node('n1').call('health', {});
    assert.deepEqual(
      problems.filter(({ kind }) => /^(instance|node|failover|quorum)-/.test(kind)),
      [],
    );
  }

  test('cluster shutdown on all hosts at once stops the guest, then the hosts, and all returns without an alert', async () => {
    await using log = await openConsoleLog('n1');
    const results = await Promise.all(
      hosts.map((name) => cli(lab, name, ['cluster', 'shutdown', '--timeout', '90s'], slow)),
    );
    for (const { code, stderr } of results)
      assert.deepEqual([code, /WARNING/.test(stderr)], [0, false], stderr);
    assert.match(await log.readFile('latin1'), /Power down/);
    for (const name of hosts) {
      await waitUntil(async () => (await statusOf(lab, name)) === null, `${name} to be off`);
      await labPowerOff(lab, name);
    }
    await returns(['n3', 'n2', 'n1']);
  });

  test('the guest keeps writing when its secondary takes the quorum with it, and gets its shutdown', async () => {
    for (const name of ['n3', 'n2']) {
      await cliOk(lab, name, ['node', 'prepare-shutdown'], slow);
      await labPowerOff(lab, name);
    }
    // The guest counts once a second, each time after a disk write. Fifteen counts take longer than a lease
    // lasts.
    const counted = () => consoleLog(lab, 'n1', instance).split('COUNT').length;
    const count = counted();
    await waitUntil(() => counted() > count + 15, 'the guest to keep counting');
    assert.match(String((await statusOf(lab, 'n1'))?.warnings), /this host is disarmed/);
    const { stderr } = await cli(lab, 'n1', ['node', 'prepare-shutdown'], slow);
    assert.match(stderr, /there is no leader/);
    assert.deepEqual(guestProcesses(lab, instance), []);
    assert.match(consoleLog(lab, 'n1', instance).slice(-500), /Power down/);
    await labPowerOff(lab, 'n1');
    await returns(hosts);
  });

  test('a host that dies just after its return fails over', async () => {
    await labPowerOff(lab, 'n1');
    await waitUntil(() => guestProcesses(lab, instance).some(({ node }) => node === 'n2'), 'the failover');
    await countOnConsole(lab, 'n2', instance);
  });

  test('cluster shutdown names a lost node and fails, because that host may still be running', async () => {
    assert.equal((await rowOf(lab, 'n2', 'node', 'n1')).health, 'lost');
    await using log = await openConsoleLog('n2');
    const { code, stderr } = await cli(lab, 'n3', ['cluster', 'shutdown', '--timeout', '90s'], slow);
    assert.match(stderr, /these nodes were not shut down: n1\n/);
    assert.equal(code, 1);
    await waitUntil(async () => (await statusOf(lab, 'n2')) === null, 'n2 to be off');
    assert.match((await log.readFile('latin1')).slice(-500), /Power down/);
  });
});
