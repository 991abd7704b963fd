/** Stripes, several volume groups, thin pools, exclusive storage and the node commands, on real LVM. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { add as add_and_install, commandsOn } from './support/lvm-host.ts';
import { whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const add = `${add_and_install} --no-install --no-start`;

test('volume groups on several physical volumes', { skip: await whyNoUmlHosts() }, async (t) => {
  const host = (await withUmlHosts(t, 1))[0]!;
  const { sh, skein, output, fails, shows, deviceOf } = commandsOn(host);
  const table = (line: string) => skein(`${line} --no-headers --separator=: --units m`);
  const volumesOf = (instance: string, fields: string) =>
    sh(`lvs --noheadings --separator : --units m -o ${fields} @originstname+${instance} | tr -d ' ' | uniq`);
  await sh(`modprobe loop; cd /var/lib/skein
    for n in 0 1 2; do truncate -s 65M pv$n; losetup /dev/loop$n pv$n; done
    vgcreate xenvg /dev/loop[0-2]; vgcreate big ${host.disks[0]}`);
  await skein(
    `cluster init c1 --primary-ip ${host.address} --vg-name xenvg --enabled-disk-templates plain,file`,
  );

  await t.test('stripes come from the cluster, the group or the disk', async () => {
    await fails('cluster modify -D plain:stripes=0', /stripes is 0: expected a whole number from 1/);
    await skein('cluster modify -D plain:stripes=2');
    await skein(`${add} -s 10m a`);
    await skein('group modify -D plain:stripes=5 default');
    await skein('instance modify --ignore-ipolicy --disk add:size=10m --disk add:size=10m,stripes=1 a');
    assert.deepEqual((await volumesOf('a', 'stripes,lv_size')).split('\n').sort(), [
      '1:12.00m',
      '2:16.00m',
      '3:12.00m',
    ]);
    await skein('instance grow-disk --ignore-ipolicy a 0 1m');
    assert.equal(await table('instance list -o disk.sizes'), '24,12,12');
  });

  await t.test('the tag follows a rename', async () => {
    await skein('instance rename a b');
    assert.equal(await volumesOf('b', 'lv_tags'), 'originstname+b');
    await skein('instance remove --force b');
    await skein('group modify -D plain:stripes=1 default');
  });

  await t.test('a disk in a volume group of its own needs space only there', async () => {
    await fails(`${add} --disk 0:size=8m,vg=nosuch a`, /volume group nosuch does not exist/);
    await fails(`${add} --disk 0:size=2g,vg=big a`, /not enough space in volume group big/);
    await skein(`${add} --disk 0:size=200m,vg=big a`);
    assert.match(await table('node volumes'), /^h1:\/dev\/ubdb:big:[-\w]+\.disk0:200:a$/);
    await fails('instance grow-disk --ignore-ipolicy a 0 1g', /volume group big: 1024 MiB are needed, 820/);
    await skein('instance remove --force a');
  });

  await t.test('a thin pool must be safe for guests', async () => {
    await sh('lvcreate --type thin-pool -L 32m --zero n -n pool xenvg');
    await skein('cluster modify -D plain:thin-pool=pool');
    await fails(`${add} -n h1 -s 8m a`, /lvchange --zero y xenvg\/pool/);
    await sh('lvchange --zero y xenvg/pool');
    await fails(`${add} -n h1 -s 8m a`, /lvchange --errorwhenfull y xenvg\/pool/);
    await sh('lvchange --errorwhenfull y xenvg/pool');
    await skein(`${add} -n h1 -s 8m a`);
    assert.equal(await volumesOf('a', 'pool_lv,data_percent'), 'pool:0.00');
    assert.match(await table('node list-storage -t lvm-vg'), /^h1:lvm-vg:xenvg\/pool:32:0:32:Y$/m);
    await shows('node list --no-headers -o dtotal,dfree --units m', /^32 +32$/);
  });

  await t.test('a filling thin pool is reported, and a guest waits while it is full', async () => {
    const device = await deviceOf('a');
    // The snapshot shares the guest's first block, so that a write to it needs a new one.
    await sh(`echo ${bootSector('', 'write').toString('base64')} | base64 -d | dd of=${device} conv=fsync
      lvcreate --snapshot -n snap ${device}; lvcreate -V 64m --thinpool pool -n filler xenvg
      dd if=/dev/zero of=/dev/xenvg/filler bs=1M count=27 oflag=direct`);
    const warning = /thin pool xenvg\/pool is at least 80 % full/;
    assert.match(await output('cluster verify'), warning);
    await shows('watch --since 1 --seconds 1', warning);
    await sh('! dd if=/dev/zero of=/dev/xenvg/filler bs=64k oflag=direct');
    await skein('instance start a');
    await shows('cluster verify', /instance a: is paused because there is no free space/);
    const written = () =>
      sh(`dd if=${device} bs=512 skip=1 count=62 iflag=direct status=none | tr -d '\\0' | wc -c`);
    assert.equal(await written(), '0');
    await sh('lvextend -L 64m xenvg/pool');
    await shows('cluster verify', /^(?!.*(full|paused))/s);
    assert.notEqual(await written(), '0');
    await skein('instance remove --force --shutdown-timeout 0 a');
    await skein('cluster modify -D plain:thin-pool=default');
    await sh('lvremove --yes xenvg/pool');
  });

  await t.test('exclusive storage gives each disk whole physical volumes', async () => {
    await skein('group modify --node-parameters exclusive_storage=yes default');
    const spindles = 'node list --no-headers -o sptotal,spfree';
    await shows(spindles, /^3 +3$/);
    await fails(`${add} -s 8m a`, /spindle/);
    await fails(`${add} --disk 0:size=80m,spindles=1 a`, /needs spindles=2 or more/);
    await skein(`${add} --disk 0:size=8m,spindles=2 a`);
    await shows(spindles, /^3 +1$/);
    await fails(`${add} --disk 0:size=8m,spindles=2 b`, /needs 2 spindles, has too few free/);
    await skein(`${add} --disk 0:size=8m,spindles=1 b`);
    await skein('instance grow-disk --ignore-ipolicy b 0 8m');
    await fails('instance grow-disk --ignore-ipolicy b 0 60m', /only within its own physical volumes/);
    assert.equal(await table('instance list -o name,disk.spindles'), 'a:2\nb:1');
    assert.equal(await table('node volumes -o phys,instance'), '/dev/loop0:a\n/dev/loop1:a\n/dev/loop2:b');
    assert.doesNotMatch(await output('cluster verify'), /exclusive/);
    await sh(`lvcreate -L 4m -n swap xenvg /dev/loop2; vgextend xenvg ${host.disks[1]}`);
    const findings = await output('cluster verify');
    assert.match(findings, /physical volume \/dev\/loop2 holds several volumes/);
    assert.match(findings, /physical volumes range from 64 to 1020 MiB/);
    await skein('group modify --node-parameters exclusive_storage=no default');
  });

  await t.test('modify-storage closes a physical volume to new disks', async () => {
    const close = `node modify-storage --allocatable no h1 lvm-pv ${host.disks[1]}`;
    await skein(close);
    await skein(close);
    await fails('node modify-storage --allocatable no h1 lvm-pv /dev/nosuch', /not a physical volume/);
    assert.match(await table('node list-storage -t lvm-pv'), /^h1:lvm-pv:\/dev\/ubdc:1020:0:1020:N$/m);
    await fails(`${add} -n h1 -s 400m c`, /not enough space in volume group xenvg/);
  });

  await t.test('repair-storage deletes volumes only when it is told to', async () => {
    const repair = 'node repair-storage h1 lvm-vg xenvg';
    const lose = (device: string) => sh(`dd if=/dev/zero of=${device} bs=64k count=1 conv=fsync`);
    const instances = () => table('node volumes -o instance');
    await lose(host.disks[1]!);
    assert.match(await output('cluster verify'), /xenvg is missing a physical volume/);
    await skein(repair);
    await lose('/dev/loop2');
    const before = await instances();
    await fails(repair, /would delete .*\.disk0 \(instance b\)/);
    assert.equal(await instances(), before);
    assert.match(await output(`${repair} --ignore-consistency`), /deleting .*instance b/);
    assert.equal(await instances(), 'a\na');
    await skein('instance recreate-disks b');
  });
});
