/**
 * A replaced replica of a real DRBD disk is kept while its successor syncs, and the instance can go back to
 * it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { whyNoDrbd } from './support/drbd-cluster.ts';
import { ok, type UmlHost, withUmlHosts } from './support/uml-hosts.ts';

test('an instance is recovered from a kept DRBD replica', { skip: await whyNoDrbd() }, async (t) => {
  const hosts = await withUmlHosts(t, 3);
  const [h1, h2, h3] = hosts as [UmlHost, UmlHost, UmlHost];
  const sh = async (host: UmlHost, script: string) => (await ok(host.sh(script))).trim();
  const skein = async (line: string) => (await ok(h1.skein(...line.split(' ')))).trim();
  const field = (name: string) => skein(`instance list --no-headers -o ${name} a`);
  const until = (what: string, holds: () => Promise<boolean>) => waitUntil(holds, what, 120_000, 500);
  const inSync = () =>
    until('the replicas to be in sync', async () => /^in.sync/.test(await field('mirror')));
  const sum = (host: UmlHost, path: string) =>
    sh(host, `dd if=${path} bs=1M count=32 iflag=direct status=none | sha256sum`);
  const volume = '$(ls /dev/xenvg/*.disk0_data)';
  await Promise.all(hosts.map((host) => sh(host, 'vgcreate xenvg /dev/ubdb')));
  await skein(
    `cluster init c1 --primary-ip ${h1.address} --vg-name xenvg --ha lease_ms=60s --drbd-enabled yes --enabled-disk-templates drbd,plain`,
  );
  for (const host of [h2, h3]) await ok(host.skein('join', JSON.parse(await skein('--json node add')).token));
  await skein(
    'instance add -t drbd -o skein-busybox+default --ignore-ipolicy -B memory=64m -s 32m -n h1:h2 --no-install a',
  );
  await inSync();
  await skein('instance activate-disks a');
  await sh(h1, `dd if=/dev/urandom of=${await field('disk.paths')} bs=1M seek=28 count=4 oflag=direct`);
  const written = await sum(h1, volume);

  // At this rate the resync would take an hour.
  await skein('cluster modify -D drbd:resync-rate=10');
  await skein('instance replace-disks -n h3 a');
  await until('h2 to take its device down', async () => !/cs:[^U]/.test(await sh(h2, 'cat /proc/drbd')));
  assert.equal(await sum(h2, volume), written);
  await assert.rejects(skein('instance replace-disks -n h2 a'), /add --early-release/);

  await skein('instance deactivate-disks a');
  await skein('instance failover -f --from-kept-replica -n h2 a');
  await skein('instance activate-disks a');
  assert.equal(await sum(h2, await field('disk.paths')), written);

  await skein('cluster modify -D drbd:resync-rate=61440');
  await skein('instance replace-disks --early-release -n h3 a');
  await inSync();
  assert.equal(await sum(h3, volume), written);
  assert.equal(await sh(h1, 'lvs --noheadings -o lv_name xenvg'), '');
});
