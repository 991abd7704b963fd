/**
 * The operations on an instance with real DRBD disks, as an administrator uses them. The checksum must never
 * change.
 */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { whyNoDrbd } from './support/drbd-cluster.ts';
import { ok, type UmlHost, withUmlHosts } from './support/uml-hosts.ts';

test('operations on DRBD disks keep their data', { skip: await whyNoDrbd() }, async (t) => {
  const hosts = await withUmlHosts(t, 3);
  const [h1, h2, h3] = hosts as [UmlHost, UmlHost, UmlHost];
  const sh = async (host: UmlHost, script: string) => (await ok(host.sh(script))).trim();
  const skein = async (line: string) => (await ok(h1.skein(...line.split(' ')))).trim();
  await Promise.all(hosts.map((host) => sh(host, 'vgcreate xenvg /dev/ubdb')));
  await skein(
    `cluster init c1 --primary-ip ${h1.address} --vg-name xenvg --ha lease_ms=60s --drbd-enabled yes --enabled-disk-templates drbd,plain`,
  );
  for (const host of [h2, h3]) await ok(host.skein('join', JSON.parse(await skein('--json node add')).token));

  const field = (name: string, instance = 'a') => skein(`instance list --no-headers -o ${name} ${instance}`);
  const volumesOn = (host: UmlHost) => sh(host, 'lvs --noheadings -o lv_name xenvg');
  const sumOn = (host: UmlHost) =>
    sh(host, 'dd if=$(ls /dev/xenvg/*.disk0_data) bs=1M count=16 iflag=direct status=none | sha256sum');
  const inSync = (instance = 'a') =>
    waitUntil(
      async () => /^in.sync/.test(await field('mirror', instance)),
      'the replicas to be in sync',
      60_000,
      500,
    );
  const add = 'instance add -t drbd -o skein-busybox+default --ignore-ipolicy -B memory=64m';
  let sum = '';

  await t.test('create', async () => {
    await skein(`${add} -s 16m -n h1:h2 --no-install a`);
    await inSync();
    assert.match(await skein('instance activate-disks a'), /\/dev\/drbd\d+/);
    await sh(h1, `dd if=/dev/urandom of=${await field('disk.paths')} bs=1M seek=9 count=7 oflag=direct`);
    sum = await sumOn(h1);
    assert.equal(await sumOn(h2), sum);
    await skein('instance deactivate-disks a');
    assert.match(await sh(h1, 'cat /proc/drbd'), /Secondary\/Secondary/);
    assert.doesNotMatch(await skein('cluster verify').catch(String), /orphan|missing/);
  });

  await t.test('live migration leaves one primary', async () => {
    await skein('instance start a');
    await skein('instance migrate -f a');
    assert.deepEqual([await field('pnode'), await field('status')], ['h2', 'running']);
    assert.match(await sh(h2, 'cat /proc/drbd'), /Primary\/Secondary ds:UpToDate\/UpToDate/);
  });

  await t.test('failover', async () => {
    await skein('instance failover -f --shutdown-timeout 0 a');
    await inSync();
    assert.deepEqual([await field('pnode'), await sumOn(h1)], ['h1', sum]);
  });

  await t.test('grow, running and stopped', async () => {
    const size = async () =>
      Number(await sh(h1, `blockdev --getsize64 ${await field('disk.paths')}`)) / 2 ** 20;
    await skein('instance grow-disk --ignore-ipolicy a 0 8m');
    assert.equal(await size(), 24);
    await skein('instance stop --timeout 0 a');
    await skein('instance grow-disk --ignore-ipolicy a 0 8m');
    await skein('instance start a');
    assert.equal(await size(), 32);
    await inSync();
  });

  await t.test('replace the secondary, elsewhere and in place', async () => {
    for (const where of ['-n h3', '-s']) {
      await skein(`instance replace-disks ${where} a`);
      await inSync();
      assert.equal(await sumOn(h3), sum);
    }
    assert.equal(await volumesOn(h2), '');
  });

  await t.test('replace the primary', async () => {
    const created = () => sh(h1, 'lvs --noheadings -o lv_uuid xenvg');
    const before = await created();
    await sh(
      h1,
      `ln -s ${resolve(import.meta.dirname, '../../bin/skein')} /run/gnt-instance; /run/gnt-instance replace-disks -p a`,
    );
    assert.notEqual(await created(), before);
    assert.deepEqual([await field('pnode'), await field('status'), await sumOn(h1)], ['h1', 'running', sum]);
  });

  await t.test('conversion to plain and back', async () => {
    await skein('instance stop --timeout 0 a');
    await skein('instance modify -t plain --ignore-ipolicy a');
    assert.equal(await volumesOn(h3), '');
    await skein('instance modify -t drbd -n h2 --ignore-ipolicy a');
    await inSync();
    assert.deepEqual([await sumOn(h1), await sumOn(h2)], [sum, sum]);
  });

  await t.test('verify-disks finds a block that differs', async () => {
    await skein('instance verify-disks a');
    await sh(h2, 'dd if=/dev/urandom of=$(ls /dev/xenvg/*.disk0_data) bs=4k seek=1 count=1 oflag=direct');
    await assert.rejects(skein('instance verify-disks a'), /4096 bytes differ/);
  });

  await t.test('backup and restore', async () => {
    await skein('backup export -n h2 a');
    await skein('instance remove -f a');
    await skein('backup import --src-node h2 --src-dir a -t drbd -n h2:h3 --ignore-ipolicy b');
    await inSync('b');
    assert.equal(await sumOn(h3), sum);
  });

  await t.test('add and detach a disk', async () => {
    await skein('instance modify --ignore-ipolicy --disk add:size=16m b');
    await skein('instance modify --ignore-ipolicy --disk 1:detach b');
    await inSync('b');
  });

  await t.test('remove leaves no device', async () => {
    await skein('instance remove -f b');
    for (const host of hosts) {
      assert.doesNotMatch(await volumesOn(host), /_data|_meta/);
      assert.doesNotMatch(await sh(host, 'cat /proc/drbd'), /cs:/);
    }
  });
});
