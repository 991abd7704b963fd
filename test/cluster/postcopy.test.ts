/**
 * Tests post-copy migration of a real guest that keeps rewriting its memory and checks it for outdated pages.
 * The guest resumes before all its memory has arrived, and must lose nothing. If its source process dies
 * meanwhile, the guest is restarted from its disk, and the job reports that.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { before, describe, test } from 'node:test';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import {
  cliOk,
  type Lab,
  leaderOf,
  othersThan,
  rowOf,
  submit,
  suiteLab,
  waitForJob,
  waitUntil,
} from './support.ts';
import { consoleLog, guestProcesses, runsOnce } from './support-guest.ts';

const instance = 'churn';

describe('post-copy', { timeout: 300_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let lab: Lab;
  let leader: string;

  before(async () => {
    lab = started();
    leader = await leaderOf(lab);
    const [home = ''] = othersThan(lab, leader);
    // The bandwidth is low, so that the test has time to observe and to inject faults during the post-copy
    // phase.
    const hvparams = 'migration_caps=postcopy-ram,migration_bandwidth=1';
    const disk = ['-t', 'sharedfile', '--disk', '0:size=1m', '--no-install', '-n', home];
    const add = ['instance', 'add', ...disk, '-B', 'memory=64m', '-H', `kvm:${hvparams}`, instance];
    await cliOk(lab, leader, add);
    const [path = ''] = (await rowOf(lab, leader, 'instance', instance))['disk.paths'] as string[];
    writeFileSync(path, bootSector('BOOTED\r\n', 'churn'), { flag: 'r+' });
    await cliOk(lab, leader, ['instance', 'startup', instance]);
    await waitUntil(
      () => /BOOTED\r\n\.\./.test(consoleLog(lab, home, instance)),
      'the guest to write its memory',
    );
  });

  async function migrate(): Promise<{ readonly job: number; readonly from: string; readonly to: string }> {
    const { node: from } = await runsOnce(lab, leader, instance);
    const [to = ''] = othersThan(lab, from, leader);
    const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: instance, target_node: to };
    const [job = 0] = await submit(lab, leader, [{ ops: [op] }]);
    return { job, from, to };
  }

  /** Returns the guest's console output on this node. */
  const said = (node: string): string => {
    try {
      return consoleLog(lab, node, instance);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
      throw error;
    }
  };

  test('it goes on before its memory is there, and finds all of it', async (t) => {
    const { job, from, to } = await migrate();
    await waitUntil(() => said(to).length > 2, 'it to go on');
    assert.equal(guestProcesses(lab, instance).length, 2, 'its former process has part of its memory still');
    const { status, ops } = await waitForJob(lab, leader, job);
    assert.equal(status, 'success', JSON.stringify(ops[0]?.result));
    assert.equal((await runsOnce(lab, leader, instance)).node, to);
    const heard = said(to).length;
    await waitUntil(() => said(to).length > heard + 2, 'it to run on');
    assert.match(said(to), /^\.+$/);
    for (const [, , , text] of ops[0]?.log ?? []) t.diagnostic(String(text));
    assert.notEqual(from, to);
  });

  test('its former process is lost: it is started again from its disk, and the job says so', async (t) => {
    const { job, from, to } = await migrate();
    await waitUntil(() => said(to).length > 2, 'it to go on');
    const former = guestProcesses(lab, instance).find(({ node }) => node === from);
    assert.ok(former);
    process.kill(former.pid, 'SIGKILL');
    const { status, ops } = await waitForJob(lab, leader, job);
    assert.equal(status, 'error');
    assert.match(
      JSON.stringify(ops[0]?.result),
      /post-copy memory transfer from node \S+ failed.*restart(ed|ing it) from its disks/,
    );
    assert.equal((await runsOnce(lab, leader, instance)).node, to);
    await waitUntil(() => /BOOTED\r\n\.\./.test(said(to)), 'it to boot');
    t.diagnostic(JSON.stringify(ops[0]?.result));
  });
});
