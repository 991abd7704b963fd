/**
 * Tests migrating guests while they keep running, as under KVM. (Emulated guests are normally paused.)
 * qemu-versions.test.ts also runs this file with QEMU 10.
 */
import assert from 'node:assert/strict';
import { globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { trackedMemory } from '../../src/drivers/hypervisor/kvm/testing/migration.ts';
import { withHookedLab } from './jobs-support.ts';
import { cliOk, rowOf, submit, waitForJob, waitUntil } from './support.ts';
import { consoleLog, runsOnce } from './support-guest.ts';
import { inSync, instance } from './support-mirror.ts';

const inMs = (text: string): number => Number.parseFloat(text) * (text.endsWith(' ms') ? 1 : 1_000);

test('a guest runs while its memory is sent', async (t) => {
  const lab = await withHookedLab(
    t,
    { hypervisor: 'kvm', lease: 'default' },
    { SKEIN_TEST_LIVE_EMULATED: '1' },
  );
  const run = (...argv: string[]) => cliOk(lab, 'n1', ['instance', ...argv, instance]);
  const ticksOn = (node: string) =>
    waitUntil(() => consoleLog(lab, node, instance).endsWith('...'), `the guest to run on ${node}`);

  for (const [template, nodes] of [
    ['mirror', 'n2:n3'],
    ['file', 'n2'],
  ] as const)
    await t.test(`on ${template} disks`, async () => {
      const hvparams = `migration_bandwidth=1,kvm_extra=${trackedMemory(64)}`;
      const settings = ['-B', 'memory=64m', '-H', hvparams, '--no-install'];
      await run('add', '-t', template, '--disk', '0:size=1m', ...settings, '-n', nodes);
      for (const path of globSync(
        nodes.split(':').map((node) => join(lab.node(node).disk_dir!, instance, '*')),
      ))
        writeFileSync(path, bootSector('BOOTED\r\n', 'tick'), { flag: 'r+' });
      await run('startup');
      await ticksOn('n2');
      if (template === 'mirror') await inSync(lab, 'n1');

      const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: instance, target_node: 'n3' };
      const [job] = await submit(lab, 'n1', [{ ops: [op] }]);
      const { status } = await waitForJob(lab, 'n1', job!);
      const log = JSON.stringify((await rowOf(lab, 'n1', 'job', String(job))).oplog);
      assert.equal(status, 'success', log);
      const [figures = log, total = '', downtime = ''] =
        /in ([\d.]+ m?s); downtime ([\d.]+ m?s)/.exec(log) ?? [];
      t.diagnostic(figures);
      assert.ok(inMs(downtime) < inMs(total), `the guest was paused throughout: ${figures}`);
      assert.equal((await runsOnce(lab, 'n1', instance)).node, 'n3');
      await ticksOn('n3');
      assert.doesNotMatch(consoleLog(lab, 'n3', instance), /BOOTED/);
      await run('remove', '-f', '--shutdown-timeout', '0');
    });
});
