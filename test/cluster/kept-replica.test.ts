/**
 * Tests the replicas of a stopped instance with real agents and files. They resync, and a replaced replica is
 * kept until its successor is in sync and can be used for recovery.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { imageNames } from './image-names.ts';
import { cli, cliOk, rowOf, suiteLab, waitUntil } from './support.ts';
import { imagesOf, inSync, instance } from './support-mirror.ts';

const started = suiteLab({ hypervisor: 'kvm' });

test('a replaced replica is kept until its successor is in sync', { timeout: 600_000 }, async (t) => {
  const lab = started();
  const skein = (line: string) => cliOk(lab, 'n3', line.split(' '), { timeout_ms: 180_000 });
  const kept = async () => (await rowOf(lab, 'n3', 'instance', instance)).kept_replicas;
  const folder = (node: string): string => join(lab.node(node).disk_dir!, instance);
  const has = (node: string, data: Buffer): boolean =>
    imagesOf(lab, node).some((image) => image.equals(data));
  const isDeletedOn = (node: string) =>
    waitUntil(async () => !existsSync(folder(node)), `${node} to delete its replica`);
  const data = Buffer.alloc(40 << 20);
  for (const mib of [0, 17, 39]) randomBytes(1 << 20).copy(data, mib << 20);

  await t.test('a write to the activated disk of a stopped instance reaches its secondary', async () => {
    await skein(`instance add -t mirror -n n1:n2 -s 40m --no-install --no-nics -B memory=128 ${instance}`);
    await inSync(lab, 'n3');
    await skein(`instance activate-disks ${instance}`);
    writeFileSync(join(folder('n1'), imageNames(folder('n1'))[0]!), data, { flag: 'r+' });
    await skein(`instance deactivate-disks ${instance}`);
    await inSync(lab, 'n3');
    assert.ok(has('n2', data));
  });

  await t.test('the former node deletes its replica when the new one has the data', async () => {
    await skein(`instance replace-disks -n n3 ${instance}`);
    await isDeletedOn('n2');
    assert.ok(has('n3', data));
  });

  // Nothing is copied while the disks are activated.
  await t.test('--early-release deletes the former replica before the new one has the data', async () => {
    await skein(`instance activate-disks ${instance}`);
    await skein(`instance replace-disks --early-release -n n2 ${instance}`);
    await isDeletedOn('n3');
    assert.ok(!has('n2', data));
    await skein(`instance deactivate-disks ${instance}`);
    await inSync(lab, 'n3');
  });

  await t.test('the instance is recovered from the kept replica after its primary is lost', async () => {
    await skein(`instance activate-disks ${instance}`);
    await skein(`instance replace-disks -n n3 ${instance}`);
    assert.deepEqual(await kept(), ['n2']);
    await skein(`instance modify --disk add:size=8m ${instance}`);
    await labPowerOff(lab, 'n1');
    const refused = await cli(lab, 'n3', ['instance', 'failover', '-f', '-n', 'n2', instance]);
    assert.match(refused.stderr, /in sync only on n1/);
    await waitUntil(async () => (await rowOf(lab, 'n3', 'node', 'n1')).health !== 'member', 'n1 to be lost');
    await skein(`instance failover -f --from-kept-replica -n n2 ${instance}`);
    assert.deepEqual(await kept(), ['n1', 'n3']);
    const { stdout, stderr } = await cli(lab, 'n3', ['cluster', 'verify']);
    assert.match(stdout + stderr, /disk\/0 has no secondary replica/);
    await skein(`instance replace-disks -n n3 ${instance}`);
    await inSync(lab, 'n3');
    assert.deepEqual([has('n2', data), has('n3', data), await kept()], [true, true, []]);
  });
});
