/**
 * Tests that a boot-sector guest on mirrored disks gets in sync, migrates and fails over, and loses no record
 * that it acknowledged. qemu-versions.test.ts runs this file with each choice of QEMU versions.
 */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { killHost } from '../../cli/lab/host.ts';
import { imageNames } from '../cluster/image-names.ts';
import { cliOk, waitUntil, withLab } from '../cluster/support.ts';
import { consoleLog, runsOnce } from '../cluster/support-guest.ts';
import { inSync, instance } from '../cluster/support-mirror.ts';
import { record_disk_mib, recordGuest } from '../long/record-guest.ts';

test('a mirrored guest migrates without a restart, and fails over with all of its records', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const run = (...argv: string[]) => cliOk(lab, 'n1', ['instance', ...argv, instance]);
  /** Returns the record numbers that the guest has printed on `node` after this letter. */
  const said = (node: string, letter: string): readonly number[] =>
    [...consoleLog(lab, node, instance).matchAll(new RegExp(`${letter} ([0-9a-f]{8})\n`, 'g'))].map(
      ([, hex = '']) => Number.parseInt(hex, 16),
    );
  const writesOn = async (node: string): Promise<void> => {
    await waitUntil(async () => (await runsOnce(lab, 'n1', instance)).node === node, `the guest on ${node}`);
    const log = join(lab.node(node).run_dir, 'kvm', instance, 'console.log');
    await waitUntil(() => existsSync(log) && said(node, 'A').length > 3, `records on ${node}`);
  };

  const disk = ['-t', 'mirror', '--disk', `0:size=${record_disk_mib}m`, '--no-install'];
  await run('add', ...disk, '-B', 'memory=64m', '-H', 'migration_bandwidth=0', '-n', 'n2:n3');
  for (const node of ['n2', 'n3']) {
    const dir = join(lab.node(node).disk_dir!, instance);
    for (const name of imageNames(dir)) writeFileSync(join(dir, name), recordGuest(), { flag: 'r+' });
  }
  await run('startup');
  await writesOn('n2');
  for (const node of ['n3', 'n2']) {
    await inSync(lab, 'n1');
    await run('migrate', '-f');
    await writesOn(node);
    assert.deepEqual([said(node, 'F'), said(node, 'E')], [[], []], 'it did not boot, and no write failed');
  }

  await inSync(lab, 'n1');
  await killHost(lab.node('n2'));
  const acknowledged = said('n2', 'A').at(-1)!;
  await labPowerOff(lab, 'n2');
  await writesOn('n3');
  const [found = 0] = said('n3', 'F');
  assert.ok(found >= acknowledged, `it acknowledged record ${acknowledged}, and found ${found} on n3`);
});
