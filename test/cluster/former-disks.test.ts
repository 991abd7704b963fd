/**
 * A host keeps the former disks of an instance while their successors are lost, and they can be used again.
 */
import assert from 'node:assert/strict';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { imageNames } from './image-names.ts';
import { cliOk, rowOf, waitUntil, withLab } from './support.ts';
import { imagesOf, inSync, instance } from './support-mirror.ts';

test('an instance whose host dies after a conversion continues from its former secondary replica', async (t) => {
  const lab = await withLab(t, { nodes: 4, hypervisor: 'fake' });
  const skein = (line) => cliOk(lab, 'n1', line.split(' '), { timeout_ms: 120_000 });
  const contents = (node) => imagesOf(lab, node).map((image) => image.toString('latin1', 0, 8));
  await skein(
    `instance add -o noop --no-install --no-start --no-nics -B memory=16m -t file -s 16m -n n3 ${instance}`,
  );
  const directory = join(lab.node('n3').disk_dir, instance);
  const image = openSync(join(directory, imageNames(directory)[0]), 'r+');
  writeSync(image, 'precious', 0);
  closeSync(image);
  await skein(`instance modify -t mirror -n n4 ${instance}`);
  await inSync(lab, 'n1');

  await labPowerOff(lab, 'n4');
  await skein(`instance modify -t file ${instance}`);
  await labPowerOff(lab, 'n3');
  await labPowerOn(lab, 'n4');
  await waitUntil(async () => (await skein('alert list')).includes('former-disks-kept'), 'the alert');
  await waitUntil(async () => (await rowOf(lab, 'n1', 'node', 'n4')).health === 'member', 'n4 to be back');
  assert.deepEqual(contents('n4'), ['precious']);
  const [remedy] = /instance failover --from-kept-replica -n n4 \S+/.exec(
    await skein(`instance why ${instance}`),
  );

  await skein('node confirm-off --yes n3');
  await skein(remedy.replace('failover', 'failover -f'));
  await skein(`instance replace-disks -n n2 ${instance}`);
  await inSync(lab, 'n1');
  await skein(`instance startup ${instance}`);
  assert.deepEqual([contents('n4'), contents('n2')], [['precious'], ['precious']]);
  assert.equal((await rowOf(lab, 'n1', 'instance', instance)).pnode, 'n4');
});
