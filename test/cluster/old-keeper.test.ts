/**
 * Tests the current agent under the keeper of the first release, as on a host that was upgraded while its
 * guests kept running.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import { agentPid, allMembers, cli, cliOk, keeperPid, statusOf, waitUntil, withLab } from './support.ts';
import { guestProcesses, runsOnce } from './support-guest.ts';
import { installOldKeeper, no_old_keeper } from './support-old-keeper.ts';

test('under the old keeper a guest starts, is frozen, resumes and outlives its agent; verify names the keeper', {
  skip: no_old_keeper || (process.getuid?.() !== 0 && 'needs root'),
  timeout: 400_000,
}, async (t) => {
  const installation = mkdtempSync(join(tmpdir(), 'skt-'));
  const starting = Promise.resolve().then(() => {
    installOldKeeper(installation);
    return withLab(t, { hypervisor: 'kvm', lease: 'default', daemon: [join(installation, 'bin', 'skeind')] });
  });
  // The installation is removed after the lab's own clean-up, which `withLab` has registered by then.
  const lab = await starting.finally(() => t.after(() => rmSync(installation, { recursive: true })));

  // The guest needs no operating system, because running its firmware is enough for this test.
  await cliOk(lab, 'n1', [
    'instance',
    'add',
    '-t',
    'diskless',
    '-o',
    'skein-busybox+default',
    '--no-install',
    '--no-start',
    '-B',
    'memory=128m',
    '-n',
    'n2',
    'web1',
  ]);
  await cliOk(lab, 'n1', ['instance', 'startup', 'web1']);
  const { pid } = await runsOnce(lab, 'n1', 'web1');

  await labCut(lab, 'n2');
  await waitUntil(() => guestProcesses(lab, 'web1').some((guest) => guest.held), 'the keeper to freeze web1');
  await labHeal(lab, 'n2');
  await waitUntil(() => guestProcesses(lab, 'web1').every((guest) => !guest.held), 'the keeper to thaw web1');
  await allMembers(lab, 'n1');

  const agent = agentPid(lab, 'n2');
  process.kill(keeperPid(lab, 'n2'), 'SIGHUP');
  await waitUntil(async () => {
    const status = await statusOf(lab, 'n2');
    return status !== null && status.pid !== agent && status.leader !== '';
  }, 'a new agent on n2');
  assert.equal((await runsOnce(lab, 'n1', 'web1')).pid, pid);

  await allMembers(lab, 'n1');
  const { stdout, stderr } = await cli(lab, 'n1', ['cluster', 'verify']);
  const named = `${stdout}${stderr}`.matchAll(/(n\d)\W+runs the keeper of an earlier release/g);
  assert.deepEqual(
    [...new Set([...named].map(([, node]) => node))].sort(),
    ['n1', 'n2', 'n3'],
    stdout + stderr,
  );
});
