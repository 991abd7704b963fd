/**
 * Tests live migration of real guests between real hosts. The guest's counter must continue without a reboot.
 * Whatever dies during the migration, the guest runs exactly once, on the host that the configuration names.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { before, describe, test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import type { OpInput } from '../../src/config/model.ts';
import {
  cliOk,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  rows,
  sameState,
  statusOf,
  submit,
  submitAndWait,
  suiteLab,
  waitForJob,
  waitUntil,
} from './support.ts';
import {
  addGuest,
  consoleLog,
  countedOn,
  countOnConsole,
  guestProcesses,
  runsOnce,
} from './support-guest.ts';

const instance = 'web1';

const migrateTo = (node: string): OpInput => ({
  OP_ID: 'OP_INSTANCE_MIGRATE',
  instance_name: instance,
  target_node: node,
});

/** Limits the migration's bandwidth, so that the test has time to inject a fault during the transfer. */
async function slowly(lab: Lab, via: string, mib_s: number): Promise<void> {
  await cliOk(lab, via, ['instance', 'modify', '-H', `migration_bandwidth=${mib_s}`, instance]);
}

async function epochOf(lab: Lab, via: string): Promise<number> {
  return Number((await rowOf(lab, via, 'instance', instance)).epoch);
}

/** Submits a migration and waits until both processes are there and something was sent. */
async function underWay(lab: Lab, via: string, target: string): Promise<number> {
  const [job] = await submit(lab, via, [{ ops: [migrateTo(target)] }]);
  await waitUntil(() => guestProcesses(lab, instance).length === 2, 'a copy beside the guest');
  await waitUntil(async () => {
    const log = (await rowOf(lab, via, 'job', String(job))).oplog;
    return JSON.stringify(log).includes('migrating instance');
  }, 'its state to be on its way');
  return job!;
}

describe('live migration', { timeout: 480_000 }, () => {
  // These tests kill agents. With the short, scaled leases, a busy machine would kill the guest before its
  // agent has restarted.
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;
  let leader: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    await addGuest(lab, leader, instance, othersThan(lab, leader)[0]!);
  });

  test('the guest counts on elsewhere: no number is missing, none comes twice, it does not boot', async (t) => {
    const [home = '', target = ''] = othersThan(lab, leader);
    const [counted = 0] = await countOnConsole(lab, leader, instance);
    const epoch = await epochOf(lab, leader);
    await cliOk(lab, leader, ['instance', 'migrate', '-f', '-n', target, instance]);
    const now = await runsOnce(lab, leader, instance);
    assert.equal(now.node, target);
    assert.equal(await epochOf(lab, leader), epoch + 1);
    await countOnConsole(lab, leader, instance);
    const first = countedOn(lab, target, instance);
    assert.ok(first > counted && first < counted + 60, `${first} follows ${counted}`);
    const { log } = await lab.node(leader).call('instance.why', { instance });
    assert.equal(log.at(-1)?.evidence.kind, 'migrated');
    t.diagnostic(log.at(-1)?.evidence.text ?? '');
    assert.deepEqual(
      await rows(lab, home, 'instance', { names: [instance] }).then(([row]) => row?.pnode),
      target,
    );
    await sameState(lab);
  });

  test('canceled on its way: the same process runs on, and no copy is left', async () => {
    const { pid, node } = await runsOnce(lab, leader, instance);
    const [target = ''] = othersThan(lab, leader, node);
    await slowly(lab, leader, 1);
    const job = await underWay(lab, leader, target);
    await cliOk(lab, leader, ['job', 'cancel', String(job)]);
    assert.equal((await waitForJob(lab, leader, job)).status, 'canceled');
    const after = await runsOnce(lab, leader, instance);
    assert.deepEqual([after.pid, after.node], [pid, node]);
    await countOnConsole(lab, leader, instance);
    await sameState(lab);
  });

  test('the agents of leader and source die on the way: the next leader goes on with it', async () => {
    const { pid, node } = await runsOnce(lab, leader, instance);
    const [target = ''] = othersThan(lab, leader, node);
    await slowly(lab, leader, 3);
    const job = await underWay(lab, leader, target);
    await killAgent(lab, node);
    // Wait before killing the second agent, because the guest of a host without an agent may be killed when
    // its lease expires.
    await waitUntil(async () => (await statusOf(lab, node))?.lease_valid, 'the source to have a lease');
    await killAgent(lab, leader);
    const next = await leaderOf(lab);
    const ended = await waitForJob(lab, next, job);
    assert.equal(ended.status, 'success', JSON.stringify(ended.ops[0]?.result));
    const after = await runsOnce(lab, next, instance);
    assert.equal(after.node, target);
    assert.notEqual(after.pid, pid);
    await countOnConsole(lab, next, instance);
    assert.doesNotMatch(consoleLog(lab, target, instance), /Linux version/);
    leader = next;
    await sameState(lab);
  });

  test('its own disk comes along; one that is on the other host already is not written over', async () => {
    const [home = '', target = ''] = othersThan(lab, leader);
    await addGuest(lab, leader, 'local1', home, { template: 'file' });
    const [path = ''] = (await rowOf(lab, leader, 'instance', 'local1'))['disk.paths'] as string[];
    const imageOn = (node: string) => join(lab.node(node).disk_dir!, relative(join(lab.dir, 'file'), path));
    await countOnConsole(lab, leader, 'local1');
    // This case comes first, because a host that the disk has left cleans up the disk's path after the job.
    const { pid } = await runsOnce(lab, leader, 'local1');
    mkdirSync(dirname(imageOn(target)), { recursive: true });
    writeFileSync(imageOn(target), 'somebody put this here');
    const refused = await submitAndWait(lab, leader, { ...migrateTo(target), instance_name: 'local1' });
    assert.match(JSON.stringify(refused.ops[0]?.result), /disk 0 of local1 already exists: .*sharedfile/);
    assert.equal((await runsOnce(lab, leader, 'local1')).pid, pid);
    assert.equal(readFileSync(imageOn(target), 'utf8'), 'somebody put this here');
    rmSync(imageOn(target));

    await cliOk(lab, leader, ['instance', 'migrate', '-f', '-n', target, 'local1'], { timeout_ms: 120_000 });
    assert.equal((await runsOnce(lab, leader, 'local1')).node, target);
    await countOnConsole(lab, leader, 'local1');
    assert.ok(countedOn(lab, target, 'local1') > 0);
    assert.deepEqual([existsSync(imageOn(home)), existsSync(imageOn(target))], [false, true]);

    await cliOk(lab, leader, ['instance', 'migrate', '-f', '-n', home, 'local1'], { timeout_ms: 120_000 });
    assert.equal((await runsOnce(lab, leader, 'local1')).node, home);
    await countOnConsole(lab, leader, 'local1');
    await cliOk(lab, leader, ['instance', 'remove', '-f', '--shutdown-timeout', '1', 'local1']);
  });

  test('a disk that is removed for the next start comes along, and one that was attached stops it', async () => {
    const [home = '', target = ''] = othersThan(lab, leader);
    const run = (...argv: readonly string[]) =>
      cliOk(lab, leader, ['instance', ...argv, 'local2'], { timeout_ms: 120_000 });
    await addGuest(lab, leader, 'local2', home, { template: 'file' });
    await run('modify', '--no-hotplug', '--disk', 'add:size=4,name=data');
    await run('reboot', '--shutdown-timeout', '0');
    const [, path = ''] = (await rowOf(lab, leader, 'instance', 'local2'))['disk.paths'] as string[];
    const isOn = (node: string) =>
      existsSync(join(lab.node(node).disk_dir!, relative(join(lab.dir, 'file'), path)));
    await run('modify', '--no-hotplug', '--disk', 'data:detach');
    await run('migrate', '-f', '-n', target);
    assert.deepEqual([isOn(home), isOn(target)], [false, true]);

    await run('reboot', '--shutdown-timeout', '0');
    await run('modify', '--no-hotplug', '--disk', 'attach:name=data');
    const refused = await submitAndWait(lab, leader, { ...migrateTo(home), instance_name: 'local2' });
    assert.match(JSON.stringify(refused.ops[0]?.result), /a migration would not copy its data/);
    await run('remove', '-f', '--shutdown-timeout', '0');
  });

  test('what is down is refused, or moved all the same where that is allowed', async () => {
    const { node } = await runsOnce(lab, leader, instance);
    const [target = ''] = othersThan(lab, leader, node);
    await cliOk(lab, leader, ['instance', 'shutdown', '--timeout', '5', instance], { timeout_ms: 120_000 });
    const refused = await submitAndWait(lab, leader, migrateTo(target));
    assert.match(JSON.stringify(refused.ops[0]?.result), /is down; use skein instance failover/);
    const moved = await submitAndWait(lab, leader, { ...migrateTo(target), allow_failover: true });
    assert.equal(moved.status, 'success', JSON.stringify(moved.ops[0]?.result));
    assert.equal((await rowOf(lab, leader, 'instance', instance)).pnode, target);
  });

  // This test comes last, because with the long lease the target host needs a minute to count as healthy
  // again.
  test('the host that is to take it dies on the way: the same process runs on', async () => {
    await cliOk(lab, leader, ['instance', 'startup', instance]);
    await countOnConsole(lab, leader, instance);
    const { pid, node } = await runsOnce(lab, leader, instance);
    const [target = ''] = othersThan(lab, leader, node);
    const job = await underWay(lab, leader, target);
    await labPowerOff(lab, target);
    assert.equal((await waitForJob(lab, leader, job)).status, 'error');
    const after = await runsOnce(lab, leader, instance);
    assert.deepEqual([after.pid, after.node], [pid, node]);
    await countOnConsole(lab, leader, instance);
  });
});
