/**
 * Moves real, running guests off a host and back, both because the host reports that it is degraded and
 * because an administrator drains it.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import {
  cli,
  cliOk,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  rows,
  sameState,
  suiteLab,
  waitUntil,
} from './support.ts';
import { addGuest, consoleLog, countOnConsole, guestProcesses, runsOnce } from './support-guest.ts';

const guests = ['web1', 'web2'];

describe('a host is emptied and filled again', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let home: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [home = ''] = othersThan(lab, leader);
    for (const name of guests) await addGuest(lab, leader, name, home);
  });

  /** Asserts that all guests run on other hosts, and have not rebooted there. */
  async function runElsewhere(): Promise<void> {
    for (const name of guests) {
      const { node } = await runsOnce(lab, leader, name);
      assert.notEqual(node, home);
      await countOnConsole(lab, leader, name);
      assert.doesNotMatch(consoleLog(lab, node, name), /Linux version/);
    }
  }

  test('ailing: its guests are migrated away by repair, and nothing new comes there', async (t) => {
    writeFileSync(join(lab.node(home).dir, 'ailing'), 'a fan stands still\n');
    await waitUntil(
      async () => (await rowOf(lab, leader, 'node', home)).health === 'ailing',
      'the host to be known as ailing',
    );
    assert.equal((await rowOf(lab, leader, 'node', home)).health_reason, 'a fan stands still');
    await waitUntil(
      async () => (await rows(lab, leader, 'instance')).every(({ pnode }) => pnode !== home),
      'its guests to have left',
      240_000,
    );
    await runElsewhere();
    const why = `node ${home} is degraded: a fan stands still`;
    const repairs = (await rows(lab, leader, 'job')).filter(
      ({ reason }) => (reason as [string, string][])[0]?.[1] === why,
    );
    const failed = repairs.filter(({ status }) => status !== 'success');
    assert.equal(repairs.length - failed.length, guests.length);
    // Repair retries failed jobs, so they do not fail the test. Their errors are printed for inspection.
    for (const { id, opresult } of failed) t.diagnostic(`job ${id}: ${JSON.stringify(opresult)}`);
    await assert.rejects(
      addGuest(lab, leader, 'new1', home, { start: false }),
      /degraded \(a fan stands still\)/,
    );
  });

  test('drained and undrained: they leave, and come back, without a restart', async () => {
    // The degraded host must not receive any guest.
    const { node } = await runsOnce(lab, leader, 'web1');
    const there = (await rows(lab, leader, 'instance')).filter(({ pnode }) => pnode === node);
    await cliOk(lab, leader, ['node', 'drain', '-f', node], { timeout_ms: 240_000 });
    assert.equal((await rowOf(lab, leader, 'node', node)).drained, true);
    for (const { name } of there) {
      const now = await runsOnce(lab, leader, String(name));
      assert.ok(now.node !== node && now.node !== home, now.node);
      await countOnConsole(lab, leader, String(name));
      assert.doesNotMatch(consoleLog(lab, now.node, String(name)), /Linux version/);
    }
    await cliOk(lab, leader, ['node', 'undrain', node], { timeout_ms: 240_000 });
    assert.equal((await rowOf(lab, leader, 'node', node)).drained, false);
    for (const { name } of there) {
      assert.equal((await runsOnce(lab, leader, String(name))).node, node);
      await countOnConsole(lab, leader, String(name));
    }
    await sameState(lab);
  });

  test('shut down in order: what can leaves, what stays is stopped and waits; all is back with the host', async (t) => {
    const { node } = await runsOnce(lab, leader, 'web1');
    // Add a guest with a local disk, which cannot leave the host.
    const [via = ''] = othersThan(lab, node, home);
    await addGuest(lab, via, 'local1', node, { template: 'file' });
    const said = await cli(lab, node, ['node', 'go-down', '--shutdown-timeout', '5'], {
      timeout_ms: 240_000,
    });
    t.diagnostic(`${said.code} ${said.stdout}${said.stderr}`);
    // Power off at once, as a service manager would. A host that stays up would get its guests back after a
    // while.
    await labPowerOff(lab, node);
    await waitUntil(
      async () => (await rowOf(lab, via, 'node', node)).health === 'lost',
      'the host to be known as lost',
    );
    assert.deepEqual(guestProcesses(lab, 'local1'), []);
    assert.equal((await rowOf(lab, via, 'instance', 'local1')).admin_state, 'up');
    assert.match(
      await cliOk(lab, via, ['instance', 'why', 'local1']),
      /was shut down cleanly: the instance starts when/,
    );
    await labPowerOn(lab, node);
    assert.equal((await runsOnce(lab, via, 'local1')).node, node);
    await waitUntil(
      async () => (await rowOf(lab, via, 'instance', 'web1')).pnode === node,
      'what had left to come back',
      240_000,
    );
    assert.equal((await rowOf(lab, via, 'node', node)).drained, false);
    await countOnConsole(lab, via, 'web1');
    await countOnConsole(lab, via, 'local1');
    await sameState(lab);
  });
});
