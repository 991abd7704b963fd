/**
 * Copies logical volumes between two hosts, to and from files, and through a backup. The checksum must never
 * change.
 */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { commandsOn } from './support/lvm-host.ts';
import { ok, type UmlHost, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skein_program = resolve(import.meta.dirname, '../../bin/skein');

test('disks on logical volumes keep their data', { skip: await whyNoUmlHosts() }, async (t) => {
  const [h1, h2] = (await withUmlHosts(t, 2)) as [UmlHost, UmlHost];
  // Fill the free extents with old data.
  const prepare = "tr '\\0' x </dev/zero | head -c 128M >/dev/ubdb";
  await Promise.all([h1, h2].map((host) => ok(host.sh(prepare))));
  const { skein, fails, shows, output } = commandsOn(h1);
  await ok(h1.sh('vgcreate xenvg /dev/ubdb'));
  await skein(`cluster init c1 --primary-ip ${h1.address}`);
  await ok(h2.skein('join', JSON.parse(await skein('--json node add')).token));
  await skein('cluster modify --vg-name xenvg --enabled-disk-templates plain,file');

  const field = async (name: string, instance = 'a') =>
    (await skein(`instance list --no-headers -o ${name} ${instance}`)).trim();
  const sumOn = async (host: UmlHost, instance = 'a') =>
    ok(host.sh(`sha256sum <${await field('disk.paths', instance)}`));
  const volumesOn = async (host: UmlHost) => (await ok(host.sh('lvs --noheadings -o lv_name xenvg'))).trim();
  await skein(
    'instance add -t plain -s 16m -n h1 --no-install -o skein-busybox+default --ignore-ipolicy -B memory=64m a',
  );
  const path = await field('disk.paths');
  await ok(h1.sh(`dd if=/dev/urandom of=${path} bs=1M seek=9 count=7 conv=fsync`));
  let sum = await sumOn(h1);

  await t.test('a guest is not stopped for a node that cannot create its volume', async () => {
    await skein('instance start a');
    const guest = () => ok(h1.sh('pgrep qemu-system'));
    const before = await guest();
    const move = 'instance move -f --shutdown-timeout 0 --ignore-ipolicy -n h2 a';
    await fails(move, /volume group xenvg does not exist/);
    await ok(h2.sh('vgcreate --physicalextentsize 32m xenvg /dev/ubdb'));
    await shows(move, /multiple of 32 MiB/);
    assert.equal(await guest(), before);
    await skein('instance stop --timeout 0 a');
    await ok(h2.sh('vgchange --physicalextentsize 4m xenvg'));
  });

  await t.test('move', async () => {
    await skein('instance move -f --ignore-ipolicy -n h2 a');
    assert.deepEqual([await sumOn(h2), await volumesOn(h1)], [sum, '']);
  });

  await t.test('live migration', async () => {
    await skein('instance start a');
    await skein('instance migrate -f --ignore-ipolicy -n h1 a');
    assert.deepEqual([await field('pnode'), await field('status')], ['h1', 'running']);
    assert.deepEqual([await sumOn(h1), await volumesOn(h2)], [sum, '']);
    await skein('instance stop --timeout 0 a');
  });

  await t.test('a volume that was extended by hand is not copied until its size is recorded', async () => {
    await ok(h1.sh(`lvextend -L20m ${path}; dd if=/dev/urandom of=${path} bs=1M seek=16 count=4 conv=fsync`));
    sum = await sumOn(h1);
    for (const line of ['instance move -f -n h2 a', 'instance modify -t file a'])
      await assert.rejects(skein(`${line} --ignore-ipolicy`), /recorded with 16 MiB, but \S+ has 20 MiB/);
    await assert.rejects(skein('backup export -n h2 a'), /recorded with 16 MiB/);
    await ok(h1.sh(`ln -s ${skein_program} /run/gnt-cluster; /run/gnt-cluster repair-disk-sizes a`));
  });

  await t.test('conversion to a file and back', async () => {
    await skein('instance modify -t file --ignore-ipolicy a');
    assert.deepEqual([await sumOn(h1), await volumesOn(h1)], [sum, '']);
    await skein('instance modify -t plain --ignore-ipolicy a');
    assert.equal(await sumOn(h1), sum);
  });

  await t.test('backup and restore', async () => {
    await skein('backup export -n h2 a');
    await skein('backup import --src-node h2 --src-dir a -t plain -n h2 --ignore-ipolicy b');
    assert.equal(await sumOn(h2, 'b'), sum);
  });

  await t.test('an OS is installed on a volume, and renamed', async () => {
    await skein('instance add -t plain -s 64m -n h1 -o skein-busybox+default --ignore-ipolicy --no-start c');
    await skein('instance rename c d');
    assert.match(await ok(h1.sh(`mtype -i ${await field('disk.paths', 'd')}@@1M ::syslinux.cfg`)), /=d\b/);
  });

  await t.test('verify reports orphaned and missing volumes, but not reserved ones', async () => {
    const missing = await field('disk.paths', 'b');
    await ok(h2.sh(`lvcreate -y -L4m -n swap xenvg; lvrename ${missing} swap2`));
    await fails('cluster modify --reserved-lvs xenvg/(', /invalid regular expression/);
    await skein('cluster modify --reserved-lvs other/.*,xenvg/sw.p');
    assert.deepEqual((await output('cluster verify')).match(/\/dev\/xenvg\/[\w.-]+/g)?.sort(), [
      missing,
      '/dev/xenvg/swap2',
    ]);
  });
});
