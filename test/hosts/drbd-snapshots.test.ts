/** A snapshot of DRBD disks is on both nodes, and a rollback reaches both replicas. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { whyNoDrbd } from './support/drbd-cluster.ts';
import { commandsOn } from './support/lvm-host.ts';
import { ok, type UmlHost, withUmlHosts } from './support/uml-hosts.ts';

test('DRBD disks roll back on their other node', { skip: await whyNoDrbd() }, async (t) => {
  const hosts = await withUmlHosts(t, 2);
  const [h1, h2] = hosts as [UmlHost, UmlHost];
  const { skein } = commandsOn(h1);
  const onBoth = (script: string) => Promise.all(hosts.map((host) => commandsOn(host).sh(script)));
  const sums = (volume: string) =>
    onBoth(`dd if=$(ls /dev/xenvg/*.${volume}) bs=1M count=8 iflag=direct status=none | md5sum`);
  const field = (name: string) => skein(`instance list --no-headers -o ${name} a`);
  const inSync = () =>
    waitUntil(async () => /^in.sync/.test(await field('mirror')), 'the resync', 60_000, 500);
  async function fill(): Promise<void> {
    await skein('instance activate-disks a');
    await ok(h1.sh(`dd if=/dev/urandom of=${await field('disk.paths')} bs=1M seek=1 count=7 oflag=direct`));
    await skein('instance deactivate-disks a');
  }
  await onBoth('vgcreate xenvg /dev/ubdb');
  await skein(
    `cluster init c1 --primary-ip ${h1.address} --vg-name xenvg --ha lease_ms=60s --drbd-enabled yes --enabled-disk-templates drbd`,
  );
  await ok(h2.skein('join', JSON.parse(await skein('--json node add')).token));
  await skein('instance add -t drbd --ignore-ipolicy -B memory=64m -s 8m -n h1:h2 --no-install a');
  await inSync();
  await fill();
  const before = await sums('disk0_data');
  await skein('snapshot create a first');
  assert.deepEqual(await sums('disk0.snap'), before);

  await fill();
  await skein('instance failover -f --ignore-ipolicy a');
  await inSync();
  await skein('snapshot rollback -f a first');
  await inSync();
  assert.deepEqual(await sums('disk0_data'), before);
  await skein('instance remove -f a');
  assert.deepEqual(await onBoth('lvs --noheadings xenvg'), ['', '']);
});
