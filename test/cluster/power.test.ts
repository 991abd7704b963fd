/**
 * Tests power control with real processes. An operator switches hosts with the lab's out-of-band program. The
 * leader powers off an unreachable host that would not stop its guest by itself, before it starts the guest
 * elsewhere.
 */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { labCut, labHeal, labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { oobProgram } from '../../cli/lab/layout.ts';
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
import { addGuest, GuestWatch, runsOnce } from './support-guest.ts';

const suspend = 'ganeti:watcher:autorepair:suspend';

describe('power', { timeout: 480_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  let lab: Lab;
  let leader: string;
  let target: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    [target = ''] = othersThan(lab, leader);
    const oob = oobProgram(lab.record.dir);
    await cliOk(lab, leader, ['cluster', 'modify', '--node-parameters', `oob_program=${oob}`]);
  });

  const isPowered = async () =>
    (await cliOk(lab, leader, ['node', 'power', 'status', '--no-headers', target])).trim();
  const isMember = async () => (await rowOf(lab, leader, 'node', target)).health === 'member';

  test('off, on and cycle by an operator: the rules, the program, the record', async () => {
    const all = await cliOk(lab, leader, ['node', 'power', 'status', '--no-headers', '--separator', ' ']);
    assert.deepEqual(all.trim().split('\n'), ['n1 powered', 'n2 powered', 'n3 powered']);
    const refused = await cli(lab, leader, ['node', 'power', 'off', '-f', target]);
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /is not marked offline; .*skein node modify n\d --offline yes/);
    const itself = await cli(lab, leader, ['node', 'power', 'cycle', '-f', leader]);
    assert.match(itself.stderr, /is the leader and cannot power-cycle itself/);
    const unasked = await cli(lab, leader, ['node', 'power', 'off', target]);
    assert.equal(unasked.code, 13);

    await cliOk(lab, leader, ['node', 'modify', '--offline', 'yes', target]);
    assert.match(await cliOk(lab, leader, ['node', 'power', 'off', '-f', target]), /invoked/);
    await waitUntil(async () => /unpowered$/.test(await isPowered()), 'its board to say that it is off');
    assert.equal((await rowOf(lab, leader, 'node', target)).powered, false);
    const back = await cli(lab, leader, ['node', 'modify', '--offline', 'no', target]);
    assert.match(back.stderr, /is recorded as powered off; run skein node power on n\d/);

    await cliOk(lab, leader, ['node', 'power', 'on', target]);
    await cliOk(lab, leader, ['node', 'modify', '--offline', 'no', target]);
    await waitUntil(isMember, 'it to be a member again');
    const { boot, powered } = await rowOf(lab, leader, 'node', target);
    assert.equal(powered, true);
    await cliOk(lab, leader, ['node', 'power', 'cycle', '-f', target]);
    const anew = async () => Number((await rowOf(lab, leader, 'node', target)).boot) > Number(boot);
    await waitUntil(anew, 'a later boot');
    await waitUntil(isMember, 'it to be a member again');
  });

  test('a host reboots itself, once; the one that leads only if it must', async () => {
    const itself = await cli(lab, leader, ['node', 'powercycle', '--yes', leader]);
    assert.match(itself.stderr, /is the leader; first run skein raft transfer, or use --force/);
    const unasked = await cli(lab, leader, ['node', 'powercycle', target]);
    assert.equal(unasked.code, 13);
    assert.match(unasked.stderr, /n\d \(up\), which has no running instances/);
    const { boot } = await rowOf(lab, leader, 'node', target);
    await cliOk(lab, leader, ['node', 'powercycle', '--yes', target]);
    const anew = async () => Number((await rowOf(lab, leader, 'node', target)).boot) > Number(boot);
    await waitUntil(anew, 'a later boot');
    await waitUntil(isMember, 'it to be a member again');
    assert.equal((await rowOf(lab, leader, 'node', target)).boot, Number(boot) + 1);
  });

  test('a silent host with a guest that nobody ends there is switched off, and the guest started elsewhere', async (t) => {
    leader = await leaderOf(lab);
    [target = ''] = othersThan(lab, leader);
    await addGuest(lab, leader, 'bare1', target, { start: false });
    await cliOk(lab, leader, ['tag', 'add', 'instance', 'bare1', suspend]);
    await cliOk(lab, leader, ['instance', 'startup', 'bare1']);
    await cliOk(lab, leader, ['tag', 'remove', 'instance', 'bare1', suspend]);
    const { pid, node } = await runsOnce(lab, leader, 'bare1');
    assert.equal(node, target);
    assert.match(await cliOk(lab, leader, ['instance', 'why', 'bare1']), /not HA-managed/);
    await cliOk(lab, leader, ['cluster', 'modify', '--ha', 'power_off=yes']);
    const watch = new GuestWatch(lab, 'bare1');
    t.after(async () => watch.stop());
    t.after(async () => {
      await labHeal(lab, target);
      await labPowerOn(lab, target);
    });
    const cut_ms = Date.now();
    await labCut(lab, target);
    const moved = await waitUntil(() => watch.runs.find((run) => run.node !== target), 'a copy elsewhere');
    const old = watch.runs.find((run) => run.pid === pid);
    assert.ok(old && old.last_running_ms < moved.first_ms, JSON.stringify(watch.runs));
    assert.deepEqual(watch.doubles, []);
    t.diagnostic(
      `old process seen last after ${old.last_running_ms - cut_ms} ms, new one after ${moved.first_ms - cut_ms} ms`,
    );
    const why = await cliOk(lab, leader, ['instance', 'why', 'bare1']);
    assert.match(why, /powered off: .*reports that n\d is powered off/);
    const row = await rowOf(lab, leader, 'node', target);
    assert.deepEqual([row.health, row.powered], ['fenced', false]);
    assert.match(await isPowered(), /unpowered$/);
    await labHeal(lab, target);
    await cliOk(lab, leader, ['node', 'power', 'on', target]);
    await waitUntil(
      async () => (await rows(lab, leader, 'node')).every(({ health }) => health === 'member'),
      'all nodes to be members in good standing',
    );
    assert.equal((await runsOnce(lab, leader, 'bare1')).pid, moved.pid);
    await sameState(lab);
  });

  test('an operator vouches that a host is off: not while it is heard; then its guest is started elsewhere', async (t) => {
    leader = await leaderOf(lab);
    await cliOk(lab, leader, [
      'cluster',
      'modify',
      '--ha',
      'power_off=no',
      '--node-parameters',
      'oob_program=',
    ]);
    const [home = '', other = ''] = othersThan(lab, leader);
    target = home;
    await cliOk(lab, leader, ['tag', 'add', 'instance', 'bare1', suspend]);
    await cliOk(lab, leader, ['instance', 'failover', '-f', '-n', home, 'bare1'], { timeout_ms: 120_000 });
    await cliOk(lab, leader, ['tag', 'remove', 'instance', 'bare1', suspend]);
    const early = await cli(lab, leader, ['node', 'vouch-off', home, '--yes']);
    assert.equal(early.code, 1);
    assert.match(early.stderr, /is not off: its last heartbeat was [\d.]+ m?s ago/);
    await labPowerOff(lab, home);
    t.after(() => labPowerOn(lab, home));
    await waitUntil(
      async () => (await rowOf(lab, leader, 'node', home)).health === 'lost',
      'it to be taken for lost',
    );
    const waits = await cliOk(lab, leader, ['instance', 'why', 'bare1']);
    assert.match(
      waits,
      /not HA-managed.*If you are sure that the node is powered off: skein node confirm-off n\d/,
    );
    const unasked = await cli(lab, other, ['node', 'vouch-off', home]);
    assert.equal(unasked.code, 13);
    assert.match(unasked.stderr, /after the failover timeout: bare1\./);
    await cliOk(lab, leader, ['node', 'vouch-off', home, '--yes', '--by', 'ann', '--reason', 'plug pulled']);
    await waitUntil(async () => (await runsOnce(lab, leader, 'bare1')).node !== home, 'it to run elsewhere');
    const why = await cliOk(lab, leader, ['instance', 'why', 'bare1']);
    assert.match(
      why,
      /manual fence confirmation: ann confirmed that n\d is powered off in boot \d+ \(plug pulled\)/,
    );
    assert.match(await cliOk(lab, leader, ['node', 'list', '-o', 'name,word', home]), /off, says ann/);
    await labPowerOn(lab, home);
    const row = async () => rowOf(lab, leader, 'node', home);
    await waitUntil(
      async () => (await row()).word === null && (await row()).health === 'member',
      'its return',
    );
    await sameState(lab);
  });
});
